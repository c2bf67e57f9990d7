package reproduce

import (
	"bytes"
	"path"
	"slices"
	"strings"

	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/rocrate"
	"consort/shared/script"
	"consort/shared/userapi"
)

// A script runs without a file that the crate lacks, and the verdict decides, unless the script clearly needs the file.

// absentFiles has the stored paths of the files that a script has received, and that the crate lacks.
type absentFiles struct {
	listed     []string      // in its folder
	concealed  []string      // see rocrate.WithheldFile
	supplied   script.Folder // concealed files for which the reader has given a file of that name
	isNamed    set           // by the command or the source
	isWithheld set           // the author has chosen to leave it out
}

const withoutInputs = "the step runs without files that are missing from the crate, although the original job " +
	"read or may have read them (supply them with --input FILE)"

func (r *Run) findAbsent(ref string) absentFiles {
	source := r.Crate.Source(ref)
	a := absentFiles{isNamed: set{}, isWithheld: set{}}

	isListed := set{}
	for _, f := range source.Folder {
		isListed[f.Path] = true
		if f.Size > 0 && !r.has(f.SHA256) {
			a.listed = append(a.listed, f.Path)
			a.isNamed[f.Path] = isNamedBy(source, f.Path)
		}
	}

	for _, f := range r.Crate.Withheld {
		if f.Code != ref {
			continue
		}
		a.isWithheld[f.Path] = true
		own, isSupplied := r.Files.named[path.Base(f.Path)]
		switch {
		case isListed[f.Path]:
		case isSupplied && filelist.CheckPath(f.Path) == nil:
			own.Path = f.Path
			a.supplied = append(a.supplied, script.File{Entry: own})
		default:
			a.concealed = append(a.concealed, f.Path)
		}
	}
	return a
}

func isNamedBy(source *rocrate.Source, stored string) bool {
	name := []byte(path.Base(stored))
	return IsInCommand(source.Definition, stored) || slices.ContainsFunc(source.Files, func(f definition.File) bool {
		return strings.HasPrefix(f.Path, definition.SourceDir) && bytes.Contains(f.Data, name)
	})
}

// mayLack reports whether a job is tried without a file of its record.
func (a *absentFiles) mayLack(f *userapi.GroupFile) bool {
	isWithheld := a.isWithheld[f.Path] || f.OfRow && a.isWithheld[""]
	return (f.Maybe || isWithheld) && !a.isNamed[f.Path]
}

// IsDirectoryOfRow reports whether an input of a script is an uploaded directory. Its list begins with its own name.
func IsDirectoryOfRow(in *userapi.RecordInput) bool {
	return in.From == nil && len(in.Files) > 1 && filelist.IsFolder(in.Files[1].Path)
}

// mayLackMembers reports whether a row is tried with a part of an input.
func (a *absentFiles) mayLackMembers(in *userapi.RecordInput) bool {
	return a.isWithheld[""] && IsDirectoryOfRow(in)
}

// unlisted returns the files that a job may have read, although its record does not have them.
func (a *absentFiles) unlisted(j *userapi.JobRecord) []string {
	if KnowsReads(j) {
		return a.concealed
	}
	return slices.Concat(a.concealed, a.listed)
}

// lackingFile returns the path of a file that a script needs, and that neither the crate nor an earlier step provides.
func (r *Run) lackingFile(j *userapi.JobRecord) string {
	absent := &r.codes[j.Code].absent
	for _, stored := range absent.unlisted(j) {
		if absent.isNamed[stored] {
			return r.Crate.NameOf(j.Code, stored)
		}
	}

	for f := range j.ProjectFiles() {
		isProvided := r.has(f.SHA256) || r.willRun[f.Job]
		if !isProvided && !f.Replaced && !absent.mayLack(f) {
			return r.Crate.NameOf(j.Code, f.Path)
		}
	}
	return ""
}

// runWithout notes that a row does not get a file. The path is empty for hidden files.
func (r *Run) runWithout(step *Step, j *row, stored string) {
	const mostNamed = 8

	name := "files that the author has excluded"
	if stored != "" {
		name = r.Crate.NameOf(j.Code, stored)
	}

	step.note(withoutInputs, name)
	if len(j.lacks) < mostNamed {
		j.lacks = append(j.lacks, name)
	}
}

// IsInCommand reports whether the command line names a file.
func IsInCommand(d *definition.Definition, stored string) bool {
	name := script.ResultPath(d.Script.Directory, stored)
	isArgument := slices.ContainsFunc(d.Run.Texts(), func(word string) bool { return path.Clean(word) == name })
	return isArgument || d.Script.Named[stored] != ""
}
