package crate

import (
	"context"
	"io"
	"maps"
	"path"
	"slices"
	"strings"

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
		needed := rules.needs(p.written)
		for _, f := range p.files {
			name := f.inJob()
			isMissing := f.whyNot == unread && !f.isReplaced && !isPublished[f.Name+f.SHA256]
			f.isPrerequisite = isMissing && needed[name] && !p.written[name]
		}
	}
	return nil
}

// inJob returns the path of a file from the working directory of its script.
func (f *entry) inJob() string { return script.ResultPath(f.project.script.Directory, f.stored) }

// makefiles has the makefiles of a job, by the directory in which make has run.
type makefiles map[string]*makefile

func (all makefiles) needs(targets set) set {
	needed := set{}
	for dir, m := range all {
		maps.Copy(needed, m.needs(dir, targets.sorted()))
	}
	return needed
}

// mayBeTarget reports whether a rule is for a file, or has targets that only a function of make can tell.
func (all makefiles) mayBeTarget(file string) bool {
	for dir, m := range all {
		for _, rule := range m.rules {
			if _, makes := rule.stemFor(dir, file); makes || len(rule.targets) == 0 {
				return true
			}
		}
	}
	return false
}

func (e *Export) makefilesOf(ctx context.Context, p *sentProject) (makefiles, error) {
	included := ""
	texts := map[string]string{".": ""} // by the directory in which make has run
	for _, stored := range slices.Sorted(maps.Keys(p.files)) {
		f := p.files[stored]
		name := strings.ToLower(path.Base(stored))
		isMain := name == "makefile" || name == "gnumakefile"
		isPart := path.Ext(name) == ".mk" || strings.HasPrefix(name, "makefile.") || name == "make.inc"
		if !isMain && !isPart || f.use != script.Read || f.whyNot != "" {
			continue
		}

		text, err := e.textOf(ctx, f)
		if err != nil {
			return nil, err
		}
		if isMain {
			texts[path.Dir(f.inJob())] = text
		} else {
			included += text + "\n"
		}
	}

	all := makefiles{}
	for dir, text := range texts {
		all[dir] = parseMakefile(included + text)
		all[dir].built = p.written
	}
	return all, nil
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
