package definition

import (
	"cmp"
	"slices"
	"strings"

	"consort/shared/filelist"
	"consort/shared/ids"
	"consort/shared/userkey"
)

// FolderFile is the file of a script's definition that lists its working directory; see package script.
const FolderFile = "folder.list"

// MaxScriptFiles is MaxFiles for the source of a script. Each of its files costs a command more keys.
const MaxScriptFiles = 150

// Script is the table [script], which "consort run" writes. The other files of such a definition are only the record of
// its source: the code gets the files of FolderFile instead.
type Script struct {
	Key       string `toml:"key" json:"key"`                       // that signs its jobs
	Directory string `toml:"directory" json:"directory,omitempty"` // in the working directory, where it starts
	Platform  string `toml:"platform" json:"platform,omitempty"`   // for which its programs are compiled

	// Place is the path of the uploaded directory, beginning with the name of its project, as in "paper/scripts". The
	// site gives the directories these names, and puts the files of script.AboveDir into those above.
	Place string `toml:"place,omitempty" json:"place,omitempty"`

	// For the provenance: the command as it was typed, and the SHA-256 of the first files that it names.
	Line  string            `toml:"line" json:"line,omitempty"`
	Named map[string]string `toml:"named" json:"named,omitempty"`

	// Stdin is the file of FolderFile that the command gets as its standard input. Its standard output also becomes the
	// result at Stdout. Both are stored paths.
	Stdin  string `toml:"stdin,omitempty" json:"stdin,omitempty"`
	Stdout string `toml:"stdout,omitempty" json:"stdout,omitempty"`

	// PythonPath comes before the PYTHONPATH of the site. Relative entries start at Directory.
	PythonPath []string `toml:"python_path,omitempty" json:"python_path,omitempty"`
	// Secrets has the environment variable for each secret parameter; see script.Secret.
	Secrets map[string]string `toml:"secrets,omitempty" json:"secrets,omitempty"`

	Seal  *Seal        `toml:"seal,omitempty" json:"seal,omitempty"`
	Site  *ScriptSite  `toml:"site,omitempty" json:"site,omitempty"`
	Batch *ScriptBatch `toml:"batch,omitempty" json:"batch,omitempty"`
}

// maxPlaceDepth keeps the levels above a script's directory within those that the names of results can have.
const maxPlaceDepth = 20

// ValidPlace reports whether a path can be a Script.Place.
func ValidPlace(p string) bool {
	return filelist.CheckPath(p) == nil && strings.Count(p, "/") < maxPlaceDepth
}

func (l *lint) checkScript(d *Definition) {
	s := d.Script
	if s == nil {
		return
	}
	if d.Key = s.Key; !userkey.Valid(s.Key) {
		l.add("script.key", "%s", userkey.Rule)
	}
	if s.Directory != "" && filelist.CheckPath(s.Directory) != nil {
		l.add("script.directory", `must be a relative path without ".."`)
	}
	if s.Place != "" && !ValidPlace(s.Place) {
		l.add("script.place", `must be a relative path without "..", with at most %d components`, maxPlaceDepth)
	}
	if s.Platform != "" && !ids.ValidName(s.Platform) {
		l.add("script.platform", "must be a name such as linux-64")
	}
	l.checkScriptStream(d, "script.stdin", s.Stdin)
	l.checkScriptStream(d, "script.stdout", s.Stdout)
	l.checkScriptSite(d)
	l.checkScriptVariables(d)
	l.checkLongText("script.line", s.Line)
	for path, sum := range s.Named {
		if filelist.CheckPath(path) != nil || !ids.ValidSHA256(sum) || len(s.Named) > MaxScriptFiles {
			l.add("script.named", "must have at most %d paths, each with a SHA-256", MaxScriptFiles)
		}
	}
	if len(d.Name) > ids.MaxScriptName {
		l.add("name", "must have at most %d characters for a script", ids.MaxScriptName)
	}
	if s.Seal == nil && !slices.Contains(d.Files, FolderFile) || len(d.Files) > MaxScriptFiles {
		l.add("files", "must list %s, and at most %d files", FolderFile, MaxScriptFiles)
	}
	isUnsigned := func(p Parameter) bool { return p.Secret && s.Secrets[p.Name] == "" || p.Default != nil }
	if len(d.Aliases)+len(d.Config) > 0 || d.Opus != nil || slices.ContainsFunc(d.Parameters, isUnsigned) {
		l.add("script", "cannot be used with aliases, config, opus, defaults of parameters, or secret parameters "+
			"that script.secrets does not list")
	}
}

func (l *lint) checkScriptStream(d *Definition, key, path string) {
	switch {
	case path == "":
	case filelist.CheckPath(path) != nil:
		l.add(key, `must be a relative path without ".."`)
	case d.Script.Batch != nil, d.OwnSite().InPlace != nil:
		l.add(key, "cannot be used with a job script, or with a job that runs in place")
	}
}

// CommandLine returns Script.Line, or "" for a published code.
func (d *Definition) CommandLine() string { return cmp.Or(d.Script, new(Script)).Line }

// PlacedFiles returns those of Files that are in the working directory.
func (d *Definition) PlacedFiles() []string {
	if d.Script != nil {
		return nil
	}
	return d.Files
}

// ParseUnpublished is FromUnpublished if only MainFile and the lock are known.
func ParseUnpublished(files map[string]File) (*Definition, error) { return parseAlone(files, true) }

func parseAlone(files map[string]File, isNew bool) (*Definition, error) {
	d, l, err := parse(MainFile, files[MainFile].Data, pathList(sortedKeys(files)), isNew)
	if err != nil {
		return nil, err
	}
	return d, cmp.Or(l.readLock(d, files), l.errs.Err())
}
