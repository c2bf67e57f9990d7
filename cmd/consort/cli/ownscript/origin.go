package ownscript

import (
	"cmp"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"consort/cmd/consort/cli/hashindex"
	"consort/cmd/consort/cli/history"
	"consort/shared/definition"
	"consort/shared/delivery"
	"consort/shared/script"
)

// Origin is what this machine must remember to take the files of a job. A server could send any file, so none of this
// comes from there. It is stored as JSON while the job runs.
type Origin struct {
	NotebookDir string `json:",omitempty"` // in which the cells run, if the script is a notebook

	Here      string            `json:"here"`      // the current folder, without links
	Directory string            `json:"directory"` // its stored path
	Results   string            `json:"results"`   // absolute
	Started   time.Time         `json:"started"`
	Sent      map[string]string `json:"sent"`                // SHA-256 by path; empty for a folder
	Code      map[string]bool   `json:"code"`                // paths in lower case; their folders end with "/"
	Named     []string          `json:"named"`               // by the command
	Fetch     []string          `json:"fetch"`               // patterns
	AsWritten bool              `json:"asWritten,omitempty"` // see definition.ScriptSite
	AtSite    string            `json:"atSite,omitempty"`    // the folder there that gets the files
	Lists     map[string]bool   `json:"lists,omitempty"`     // paths in lower case that dependency lists refer to

	LeftOut       []string `json:"leftOut,omitempty"`       // see delivery.Delivery
	HasLinkedDir  bool     `json:"hasLinkedDir,omitempty"`  // LINK/../a is another file at the site than here
	ProjectLevels int      `json:"projectLevels,omitempty"` // how far the top of its git repository is above Here
	IsDelivered   bool     `json:"isDelivered,omitempty"`   // Results has got all files that were not withheld
	OnlyAsked     bool     `json:"-"`                       // only the files that Fetch matches are delivered

	LacksData    bool   `json:"lacksData,omitempty"`    // the job has not got all files of the project, such as ignored ones
	OnlyNamed    bool   `json:"onlyNamed,omitempty"`    // see Command
	CommandID    string `json:"commandId,omitempty"`    // the same for the same words in the same directory
	Main         string `json:"main,omitempty"`         // see identifyMain
	IsRepeatable bool   `json:"isRepeatable,omitempty"` // see Command
	Federation   string `json:"federation,omitempty"`   // the id of the cluster that has the job

	Checkpoints []string `json:"checkpoints,omitempty"` // the patterns of --checkpoint, as paths

	HasOtherFiles bool `json:"hasOtherFiles,omitempty"` // --key has found a job that received other files than Sent

	InPlace string               `json:"inPlace,omitempty"` // SITE:/path in which the job runs; no file comes back
	IsArray bool                 `json:"isArray,omitempty"` // all rows deliver into Results
	Tasks   map[string]TaskFiles `json:"tasks,omitempty"`   // of an array, by the names of its rows

	Rows           SubmittedRows `json:"rows,omitzero"`
	SkipsNotebooks bool          `json:"skipsNotebooks,omitempty"` // see Command

	Step *history.Step `json:"-"` // gets the delivered files; may be nil

	products *products
	hashes   *hashindex.Index // nil after --attach
}

// SubmittedRows describes the last command that has submitted a sweep.
type SubmittedRows struct {
	Version  string `json:"version"` // of the sweep after that command
	Count    int    `json:"count"`
	Where    string `json:"where,omitempty"` // selects the rows of that command
	Replaces bool   `json:"replaces,omitempty"`
}

func (o *Origin) local(p string) string {
	if filepath.IsAbs(p) {
		return p
	}
	isBelow := p != "." && fs.ValidPath(p)
	if isBelow && filepath.Separator == '/' && len(o.Here) > 1 { // Join would clean the whole path again
		return o.Here + "/" + p
	}
	return filepath.Join(o.Here, filepath.FromSlash(p))
}

// Shown returns the path of a local file.
func (o *Origin) Shown(local string) string {
	if below, ok := strings.CutPrefix(local, o.Here+"/"); ok && o.Here != "" && fs.ValidPath(below) {
		return filepath.ToSlash(below)
	}
	p, _ := filepath.Rel(o.Here, local)
	return filepath.ToSlash(cmp.Or(p, local))
}

func (o *Origin) addCode(p string) {
	o.Code[strings.ToLower(p)], o.Code[strings.ToLower(path.Dir(p))+"/"] = true, true
}

// isNamed reports whether the command names a path, its folder, or the stem of its name as in "--out ../chain".
func (o *Origin) isNamed(p string) bool {
	return o.Sent[p] != "" || o.namesCheckpoint(p) || slices.ContainsFunc(o.Named, func(named string) bool {
		_, existed := o.Sent[named]
		rest, begins := strings.CutPrefix(p, named)
		return begins && !isAncestor(named) && (isWithin(p, named) || !existed && afterStem.MatchString(rest))
	})
}

var afterStem = regexp.MustCompile(`^[._\d-][^/]*$`)

// isAsked reports whether a pattern of Fetch is for a path. It must spell out a hidden name, and "..".
func (o *Origin) isAsked(p string) bool {
	return slices.ContainsFunc(o.Fetch, func(pattern string) bool {
		pattern = filepath.ToSlash(pattern)
		return Matches(pattern, p) && (isHidden(pattern) || !isHiddenOutput(p)) && levelsUp(pattern) == levelsUp(p)
	})
}

// isHiddenOutput is isHidden, except for the metadata of a dataset.
func isHiddenOutput(p string) bool {
	if delivery.IsMetadata(path.Base(p)) {
		p = path.Dir(p)
	}
	return isHidden(p)
}

func isLink(local string) bool {
	info, err := os.Lstat(local)
	return err == nil && info.Mode()&fs.ModeSymlink != 0
}

// isModule reports whether Python or the linker would load a file.
func isModule(p string) bool {
	return slices.Contains([]string{".py", ".pyc", ".pyw", ".pyd", ".pth", ".so", ".dylib", ".dll"}, ending(p)) ||
		strings.Contains(path.Base(p), ".so.")
}

// isSetup reports whether a file decides by its name alone which code runs.
func isSetup(p string) bool {
	return slices.Contains([]string{
		"environment.yml", "environment.yaml", "requirements.txt", "pyproject.toml", "uv.toml", "makefile", "gnumakefile",
		"snakefile", "matplotlibrc",
	}, strings.ToLower(path.Base(p)))
}

// IsLoadedUnasked reports whether programs load a file because of its name alone.
func IsLoadedUnasked(p string) bool { return isModule(strings.ToLower(p)) || isSetup(p) }

// Why a file does not come back.
const (
	whyHidden  = "it is hidden"
	whyCode    = "it is code, or could be imported as code"
	whyOutside = "it is outside the project"
)

// Target returns where a stored path of a job is written below dir, or why it is not. The path has no "..".
func (o *Origin) Target(dir, stored string) (local, why string) {
	p := o.writtenPath(dir, stored)
	local = filepath.Join(dir, p)
	if dir != o.Here {
		local = filepath.Join(dir, script.ResultPathWithin(o.Directory, stored))
	}

	switch {
	case o.isAsked(p):
	case isHiddenOutput(p) && !o.namesCheckpoint(p):
		return local, whyHidden
	case dir == o.Here && levelsUp(p) > o.ProjectLevels && !o.isNamed(p), o.hasOtherLink(dir, local):
		return local, whyOutside
	case o.touchesCode(local), o.touchesCode(delivery.WithoutLinks(local)):
		return local, whyCode
	}
	return local, ""
}

// writtenPath returns the path under which a script has written a result that goes into dir.
func (o *Origin) writtenPath(dir, stored string) string {
	p := script.ResultPath(o.Directory, stored)
	if dir == o.Here { // it may lead back into this directory
		return o.Shown(o.local(p))
	}
	return p
}

// hasOtherLink reports whether a path leads through a link that the script has not got.
func (o *Origin) hasOtherLink(dir, local string) bool {
	below, _ := filepath.Rel(dir, local)
	for p := range withFolders(filepath.ToSlash(below)) {
		_, isSent := o.Sent[p]
		if isLink(filepath.Join(dir, p)) && (!isSent || dir != o.Here) {
			return true
		}
	}
	return false
}

func (o *Origin) touchesCode(local string) bool {
	p := strings.ToLower(o.Shown(local))
	isSearched := func(dir string) bool { return isAncestor(dir) || o.Code[dir+"/"] }
	isActiveSetup := isSetup(p) && isSearched(path.Dir(p))
	if o.Code[p] || isActiveSetup || o.isDependencyList(p) {
		return true
	}
	if o.mayBeOpenNotebook(local) {
		return true
	}
	for dir := range withFolders(path.Dir(o.Shown(local))) {
		if isEnvironment(o.local(dir)) {
			return true
		}
	}
	if o.Results != o.Here && !isAncestor(o.Shown(o.Results)) { // from there, nothing is imported but a package
		return isModule(p) && (isSearched(path.Dir(p)) || strings.HasPrefix(path.Base(p), "__init__."))
	}
	start, err := readStart(local, 4)
	return isModule(p) || err == nil && isCode(p, definition.IsProgram(start))
}
