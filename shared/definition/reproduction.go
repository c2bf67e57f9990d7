package definition

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"consort/shared/ids"
	"consort/shared/userkey"
)

// Reproduction is the table [reproduction], which "consort reproduce" adds to a code or a script of a crate. The
// definition is then private and signed like a script, and otherwise runs as it did.
type Reproduction struct {
	Key        string `toml:"key" json:"key"`                         // that signs its jobs
	Trusted    bool   `toml:"trusted" json:"trusted,omitempty"`       // it may also run at a site that cannot isolate it
	Unconfined bool   `toml:"unconfined" json:"unconfined,omitempty"` // no site isolates it, or cuts its network

	// Sites are the only ones at which a trusted reproduction runs. A stored reproduction can lack them.
	Sites []string `toml:"sites,omitempty" json:"sites,omitempty"`
}

// Distrust returns why the owner's trust does not cover a site, or "". r may be nil.
func (r *Reproduction) Distrust(site string) string {
	switch {
	case r == nil || !r.Trusted || slices.Contains(r.Sites, site):
		return ""
	case len(r.Sites) > 0:
		return "the job's owner allowed the crate's code to run only at " + strings.Join(r.Sites, ", ")
	case ids.IsPersonal(site):
		return "the job's owner has not signed a permission to run the crate's code at this personal site; " +
			"upgrade the client and the server, and use consort reproduce --site " + site
	}
	return ""
}

// OriginalParameter has an Original in each job of a reproduction. The code does not see it.
const OriginalParameter = "reproduces_job"

// Original has what a code can learn about its job, apart from values and files.
type Original struct {
	Job     string
	Created time.Time
	Label   string

	// HadDefaultSeed means that the job is known to have run with HashSeed, which then replaces the seed of a site.
	HadDefaultSeed bool
}

// String returns the value of OriginalParameter. A plus sign before the time stands for HadDefaultSeed, because a
// further field could not be told from the label of a stored value.
func (o Original) String() string {
	sign := ""
	if o.HadDefaultSeed {
		sign = "+"
	}
	return fmt.Sprintf("%s/%s%d/%s", o.Job, sign, o.Created.Unix(), o.Label)
}

// ParseOriginal reads what String has written.
func ParseOriginal(text string) (o Original, ok bool) {
	job, rest, _ := strings.Cut(text, "/")
	created, label, _ := strings.Cut(rest, "/")
	seconds, err := strconv.ParseInt(created, 10, 64)
	return Original{job, time.Unix(seconds, 0), label, strings.HasPrefix(created, "+")}, err == nil
}

// IsPrivate reports whether the definition is stored as a script: only its owner has it, and signs each of its jobs.
func (d *Definition) IsPrivate() bool { return d.Script != nil || d.Reproduction != nil }

// HasSignedSites reports whether the signature of a script or a reproduction says where its jobs run.
func (d *Definition) HasSignedSites() bool {
	return d.OwnSite().Name != "" || d.Reproduction != nil && len(d.Reproduction.Sites) > 0
}

// WantsIsolation reports whether the code should see nothing of its site but the installed programs.
func (d *Definition) WantsIsolation() bool {
	return d.Reproduction != nil && !d.Reproduction.Unconfined
}

// NeedsIsolation reports whether it runs only so.
func (d *Definition) NeedsIsolation() bool { return d.Reproduction != nil && !d.Reproduction.Trusted }

func (l *lint) checkReproduction(d *Definition) {
	r := d.Reproduction
	if r == nil {
		return
	}
	if d.Key = r.Key; !userkey.Valid(r.Key) {
		l.add("reproduction.key", "%s", userkey.Rule)
	}
	if len(d.Name) > ids.MaxScriptName {
		l.add("reproduction", "needs a definition name of at most %d characters", ids.MaxScriptName)
	}
	if slices.ContainsFunc(r.Sites, func(name string) bool { return !r.Trusted || !ids.ValidSite(name) }) {
		l.add("reproduction.sites", "must list valid site names, and needs trusted = true")
	}
	if len(d.Aliases) > 0 || d.OwnSite().Name != "" || r.Unconfined && !r.Trusted {
		l.add("reproduction", "cannot be used with aliases or script.site, and unconfined = true needs trusted = true")
	}
}
