package crate

import (
	"context"
	"io"
	"maps"
	"strings"

	"consort/cmd/consort/cli/makefile"
	"consort/cmd/consort/cli/reproduce"
	"consort/shared/script"
	"consort/shared/userapi"
)

// Make fails without a prerequisite, even if nothing reads that file. So a crate has the prerequisites of the files that
// a job has written. Those of the targets that it has not built stay private.

func (e *Export) markPrerequisites(ctx context.Context) error {
	isPublished := set{} // see sharePublished
	for _, en := range e.entries {
		if !en.isPrivate() {
			isPublished[en.names[0]+en.SHA256] = true
		}
	}

	for _, p := range e.projects {
		rules, err := e.makefilesOf(ctx, p)
		if err != nil {
			return err
		}
		needed := rules.Needs(p.written.sorted(), p.written)
		checked := p.checkedByMake(rules)
		for _, f := range p.files {
			name := f.inJob()
			isMissing := f.whyNot == unread && !f.isReplaced && !isPublished[f.Name+f.SHA256]
			f.isPrerequisite = isMissing && needed[name] && !p.written[name]
			f.isOfOtherGoal = isMissing && checked[name]
		}
	}
	return nil
}

// checkedByMake returns the sources of all goals of a job's command, also of the goals that were up to date.
func (p *sentProject) checkedByMake(rules makefile.Set) map[string]bool {
	command := strings.Fields(p.script.Line)
	if !makefile.IsMake(command) {
		return nil
	}
	isSent := map[string]bool{}
	for _, f := range p.files {
		isSent[f.inJob()] = true
	}
	sources := rules.Needs(rules.Goals(".", command[1:]), isSent)
	maps.DeleteFunc(sources, func(name string, _ bool) bool { return len(rules.Needs([]string{name}, isSent)) > 0 })
	return sources
}

// inJob returns the path of a file from the working directory of its script.
func (f *entry) inJob() string { return script.ResultPath(f.project.script.Directory, f.stored) }

func (e *Export) makefilesOf(ctx context.Context, p *sentProject) (makefile.Set, error) {
	texts := map[string]string{}
	for stored, f := range p.files {
		if !makefile.IsName(stored) || f.use != script.Read || f.whyNot != "" {
			continue
		}
		text, err := e.textOf(ctx, f)
		if err != nil {
			return nil, err
		}
		texts[f.inJob()] = text
	}
	return makefile.Parse(".", texts), nil
}

// textOf returns the content of a file that the server has.
func (e *Export) textOf(ctx context.Context, f *entry) (string, error) {
	var text strings.Builder
	asked := []userapi.StudyFile{{Job: f.job, SHA256: f.SHA256, Size: f.Size}}
	err := reproduce.ReadFiles(ctx, e.Client, asked, func(_ int, r io.Reader) error {
		_, err := io.Copy(&text, r)
		return err
	})
	return text.String(), err
}
