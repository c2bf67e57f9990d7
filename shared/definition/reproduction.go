package definition

import (
	"fmt"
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
}

// OriginalParameter has an Original in each job of a reproduction. The code does not see it.
const OriginalParameter = "reproduces_job"

// Original has what a code can learn about its job, apart from values and files.
type Original struct {
	Job     string
	Created time.Time
	Label   string
}

// String returns the value of OriginalParameter.
func (o Original) String() string { return fmt.Sprintf("%s/%d/%s", o.Job, o.Created.Unix(), o.Label) }

// ParseOriginal reads what String has written.
func ParseOriginal(text string) (o Original, ok bool) {
	job, rest, _ := strings.Cut(text, "/")
	created, label, _ := strings.Cut(rest, "/")
	seconds, err := strconv.ParseInt(created, 10, 64)
	return Original{job, time.Unix(seconds, 0), label}, err == nil
}

// IsPrivate reports whether the definition is stored as a script: only its owner has it, and signs each of its jobs.
func (d *Definition) IsPrivate() bool { return d.Script != nil || d.Reproduction != nil }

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
	if len(d.Name) > ids.MaxScriptName || len(d.Files) > MaxScriptFiles {
		l.add("reproduction", "can have at most %d files, and a name of %d characters", MaxScriptFiles, ids.MaxScriptName)
	}
	if len(d.Aliases) > 0 || d.OwnSite().Name != "" || r.Unconfined && !r.Trusted {
		l.add("reproduction", "cannot be used with aliases or script.site, and unconfined needs trusted")
	}
}
