package ownscript

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"consort/cmd/consort/cli/hashindex"
	"consort/cmd/consort/cli/project"
	"consort/shared/sbatch"
)

// jobScript is what a command asks for with the options of sbatch.
type jobScript struct {
	name string // of the script, for messages
	text []byte

	header    sbatch.Header
	arguments []sbatch.Option // of the command line; they override the header

	isJobScript bool
	isFromSite  bool   // the text has come through the server, and only the agent can confirm it
	isSpooled   bool   // the definition has the text; see definition.ScriptSite
	startsIn    string // see definition.ScriptSlurm
}

func (j *jobScript) options() []sbatch.Option { return slices.Concat(j.header.Options, j.arguments) }

// find returns the option that counts, or nil. The caller may change it.
func (j *jobScript) find(name string) (last *sbatch.Option) {
	for _, list := range [][]sbatch.Option{j.header.Options, j.arguments} {
		for i := range list {
			if list[i].Name == name {
				last = &list[i]
			}
		}
	}
	return last
}

// take is find for an option that Consort obeys itself, so that sbatch does not get it.
func (j *jobScript) take(name string) *sbatch.Option {
	found := j.find(name)
	if found == nil {
		return nil
	}

	taken := *found
	isNamed := func(o sbatch.Option) bool { return o.Name == name }
	j.header.Options = slices.DeleteFunc(j.header.Options, isNamed)
	j.arguments = slices.DeleteFunc(j.arguments, isNamed)
	return &taken
}

func (j *jobScript) refuse(o sbatch.Option, why any) error {
	if o.Line == 0 {
		return o.Errorf("%v", why)
	}
	return fmt.Errorf("%s, %w", j.name, o.Errorf("%v", why))
}

// HasJobHeader reports whether the script of a command has lines for a batch system, or is a file at a site.
func HasJobHeader(dir project.Dir, words []string) bool {
	s := &Script{Command: Command{Words: words}}
	s.Origin.Here = dir.Here
	name := s.typedScript()
	if name == "" {
		return LooksLikeSitePath(words[0])
	}

	text, err := project.ReadStart(dir.Local(dir.Relative(name)), MaxSource)
	if err != nil || hashindex.PlatformOf(text) != "" { // readHeader reports the error
		return false
	}
	header, err := sbatch.Parse(string(text))
	return err != nil || header.Options != nil || header.Skipped != nil || header.Foreign != nil
}

// readHeader finds the script's text, and reads its #SBATCH lines.
func (s *Script) readHeader(context.Context) (err error) {
	j := &s.job
	j.arguments = slices.Clone(s.Sbatch)
	j.name = s.typedScript()
	switch {
	case s.Text != nil:
		j.name = s.Words[0]
		j.text = s.Text
		j.isSpooled = true
	case j.name != "":
		j.text, err = project.ReadStart(s.local(s.relative(j.name)), MaxSource)
	}
	if err != nil {
		return err
	}
	if err := s.parseHeader(); err != nil {
		return err
	}

	if err := s.readSiteScript(); err != nil {
		return err
	}
	return s.parseHeader()
}

func (s *Script) parseHeader() (err error) {
	j := &s.job
	j.header = sbatch.Header{}
	if hashindex.PlatformOf(j.text) == "" {
		j.header, err = sbatch.Parse(string(j.text))
	}
	if err != nil {
		return fmt.Errorf("%s, %w", j.name, err)
	}

	candidates := s.Account.candidates()
	obeysPBS := j.header.Foreign != nil && len(candidates) == 1 && s.Account.hasSlurm(candidates[0])
	j.isJobScript = s.IsJobScript || j.header.Options != nil || j.header.Skipped != nil || obeysPBS
	if s.IsJobScript && strings.Contains(string(j.text), "\r#SBATCH") {
		return fmt.Errorf("%s has carriage returns as line endings; save it with Unix line endings (LF)", j.name)
	}
	if j.isJobScript && hashindex.PlatformOf(j.text) == "" && strings.Contains(string(j.text), "\r\n") {
		return fmt.Errorf("%s has Windows line endings and cannot run; save it with Unix line endings (LF)", j.name)
	}
	return nil
}

// readOwnOptions obeys the options that are about the command sbatch, or about other jobs.
func (s *Script) readOwnOptions(context.Context) error {
	j := &s.job
	for _, o := range j.options() {
		if why := o.WhyRefused(); why != "" {
			return j.refuse(o, why)
		}
		if strings.ContainsRune(o.Value, utf8.RuneError) {
			s.Notef("Warning: %v", j.refuse(o, "characters that are not UTF-8 were replaced; save the script as UTF-8."))
		}
	}

	s.Switches = map[string]bool{}
	for _, name := range []string{"wait", "parsable", "test-only", "quiet", "verbose"} {
		s.Switches[name] = j.take(name) != nil
	}

	o := j.find("dependency")
	if o == nil {
		return nil
	}
	forSlurm, after, err := sbatch.SplitDependency(o.Value, s.SweepOfArray)
	if err != nil {
		return j.refuse(*o, err)
	}
	if after != nil {
		s.After = after
		j.take("dependency")
	}
	if after != nil && forSlurm != "" {
		j.arguments = append(j.arguments, sbatch.Option{Name: "dependency", Value: forSlurm})
	}
	return nil
}
