package move

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"consort/cmd/consort/cli/move/installation"
	"consort/shared/definition"
	"consort/shared/opus"
)

// code is all that OPUS has under one name.
type code struct {
	old      string
	versions []*version // that differ in content
	// bySource has the version for each description that was read, or nil if it is damaged.
	bySource map[[sha256.Size]byte]*version

	name     string // on the server
	exists   bool   // on the server
	hadRule  bool   // before this run
	runnable bool   // it has a current version there
}

// version is one content of a code.
type version struct {
	installation.Description
	content string
	// definition is set when the version is on the server.
	definition *definition.Definition
	number     string
}

// jobCopy is the copy of its code that a job got when it started.
type jobCopy struct {
	version   *version // nil if the copy is missing or damaged
	isMissing bool
}

func sourceOf(d installation.Description) [sha256.Size]byte {
	return sha256.Sum256(fmt.Appendf(nil, "%d %t %s%s", len(d.VOTable), d.Script == nil, d.VOTable, d.Script))
}

// contentOf identifies a version by the files that came from OPUS, whatever number it has here.
func contentOf(sha256Of func(path string) string) string {
	return sha256Of(opus.DescriptionFile) + " " + sha256Of(opus.ScriptFile)
}

// findPrefix decides under which names scripts get their input files.
func (m *mover) findPrefix(ctx context.Context) (err error) {
	if m.InputPrefix != "" {
		m.prefix, err = opus.ParseInputPrefix(m.InputPrefix)
		return err
	}
	var job string
	if m.prefix, job, err = m.From.InputPrefix(ctx); err != nil {
		return err
	}
	why := "no job shows what this OPUS does"
	if job != "" {
		why = "job " + job + " shows that this OPUS does so"
	}
	m.note("setting", "--input-prefix", "%s; %s", opus.DescribeInputPrefix(m.prefix), why)
	return nil
}

// findCodes reads the descriptions below jdl/ and the copies of the jobs that the server lacks.
func (m *mover) findCodes(ctx context.Context) error {
	m.codes = map[string]*code{}
	descriptions, err := m.From.Descriptions()
	if err != nil {
		return err
	}
	for _, d := range descriptions {
		m.addDescription(d)
	}
	total, err := m.From.CountJobs(ctx)
	if err != nil {
		return err
	}
	m.copies = make([]jobCopy, total)
	m.compared = make([]*comparison, total)
	withJobs := map[string]bool{}
	err = m.eachGroup(ctx, func(rows []row) error {
		m.Progress(fmt.Sprintf("looking for earlier codes: %d of %d jobs", rows[0].place, total))
		copies := readNeeded(rows, func(r row) installation.Description { return m.From.DescriptionOf(r.Job) })
		for i, r := range rows {
			if r.Err != nil {
				continue
			}
			withJobs[r.Code] = true
			d := copies[i]
			if !r.isNeeded() {
				if m.hasValidated(r.Code) { // its version is on the server already
					continue
				}
				d = m.From.DescriptionOf(r.Job)
			}
			if m.copies[r.place].isMissing = errors.Is(d.Err, fs.ErrNotExist); d.Err == nil { // moveJobs reports the others
				m.copies[r.place].version = m.addDescription(d)
			}
		}
		return nil
	})
	for old := range withJobs {
		if !m.hasValidated(old) {
			m.addDescription(placeholder(old))
		}
	}
	for _, c := range m.codes {
		slices.SortStableFunc(c.versions, func(a, b *version) int {
			return cmp.Or(cmp.Compare(a.Kind, b.Kind), a.Date.Compare(b.Date))
		})
	}
	return err
}

func (m *mover) hasValidated(old string) bool {
	return m.codes[old] != nil && slices.ContainsFunc(m.codes[old].versions, isValidated)
}

func isValidated(v *version) bool { return v.Kind != installation.Unchecked }

const placeholderPath = "(no description)"

// placeholder describes a code of which only jobs are left, so that their files keep their addresses.
func placeholder(old string) installation.Description {
	return installation.Description{Code: old, Kind: installation.Earlier, Path: placeholderPath,
		Script: []byte("echo 'OPUS had no description of this code.' >&2; exit 1\n"),
		VOTable: []byte(`<VOTABLE version="1.3"><RESOURCE name="unknown" utype="voprov:ActivityDescription">` +
			"<DESCRIPTION>OPUS had jobs of this code, but no description.</DESCRIPTION></RESOURCE></VOTABLE>\n")}
}

// addDescription returns the version that has a description, or nil if that is damaged.
func (m *mover) addDescription(d installation.Description) *version {
	c := m.codes[d.Code]
	if c == nil {
		c = &code{old: d.Code, bySource: map[[sha256.Size]byte]*version{}}
		m.codes[d.Code] = c
	}
	source := sourceOf(d)
	v, seen := c.bySource[source]
	if !seen || d.Err != nil {
		converted, err := m.convert(d, opus.Options{})
		if err != nil {
			c.bySource[source] = nil
			m.leaveOut(&m.Versions, "code", d.Code, fmt.Sprintf("%s: %v", d.Path, err))
			return nil
		}
		content := contentOf(func(path string) string { return hashOf(string(converted.Files[path])) })
		if i := slices.IndexFunc(c.versions, func(v *version) bool { return v.content == content }); i >= 0 {
			v = c.versions[i]
		} else {
			v = &version{Description: d, content: content}
			c.versions = append(c.versions, v)
		}
		c.bySource[source] = v
	}
	if v == nil || d.Kind == installation.Unchecked {
		return v
	}
	if v.Kind = min(v.Kind, d.Kind); !d.Date.IsZero() && (v.Date.IsZero() || d.Date.Before(v.Date)) {
		v.Date = d.Date
	}
	return v
}

// convert makes a definition with the settings of the installation.
func (m *mover) convert(d installation.Description, o opus.Options) (*opus.Code, error) {
	if d.Err != nil {
		return nil, d.Err
	}
	o.OldName, o.Script = d.Code, bytes.Clone(d.Script)
	o.InputPrefix = m.prefix
	if err := setDefaults(&o, m.From.Settings); err != nil {
		return nil, err
	}
	converted, err := opus.Convert(d.VOTable, o)
	if err == nil && converted.Bundle == nil {
		err = fmt.Errorf("%s", cmp.Or(append(converted.Report, "cannot be converted")...))
	}
	return converted, err
}

func setDefaults(o *opus.Options, s installation.Settings) (err error) {
	o.DefaultDuration, o.MaxDuration = time.Duration(s.DefaultSeconds)*time.Second, time.Duration(s.MaxSeconds)*time.Second
	if text, ok := s.Sbatch["mem"]; ok {
		o.Memory, err = opus.ParseMemory(text)
	}
	for key, target := range map[string]*int{"nodes": &o.Nodes, "ntasks-per-node": &o.Cores} {
		if text, ok := s.Sbatch[key]; ok {
			if _, scanErr := fmt.Sscanf(text+"\n", "%d\n", target); scanErr != nil {
				err = fmt.Errorf("%s is %q; expected a whole number", key, text)
			}
		}
	}
	if err != nil {
		return fmt.Errorf("SLURM_SBATCH_DEFAULT: %w", err)
	}
	return nil
}

// versionOf returns the version that a job ran or, if it has not started, will run. It is nil if none is on the server.
func (m *mover) versionOf(j *installation.Job, own jobCopy, note func(format string, args ...any)) *version {
	c := m.codes[j.Code]
	if c == nil {
		return nil
	}
	if v := own.version; v != nil && v.definition != nil && j.Phase != "PENDING" {
		return v
	}
	var found *version
	for _, v := range c.versions {
		switch {
		case v.definition == nil || !isValidated(v):
		case j.Phase == "PENDING" && v.Kind == installation.Current:
			return v
		case found == nil, !v.Date.After(j.Created) && (v.Date.After(found.Date) || found.Date.After(j.Created)):
			found = v
		}
	}
	if found != nil && found.Path != placeholderPath && (!j.Started.IsZero() || !own.isMissing) {
		note("the job's copy of the code is missing or damaged, so the job is linked to the version that was "+
			"current at the time, %s", found.number)
	}
	return found
}
