package definition

import (
	"fmt"
	"slices"
	"strings"

	"consort/shared/config"
	"consort/shared/lazyregexp"
	"consort/shared/packages"
	"consort/shared/userkey"
)

// withPackages is the document of format 2.
type withPackages struct {
	document
	Table    *packages.Table `toml:"packages"`
	OfScript *Script         `toml:"script"`
	Repeats  *Reproduction   `toml:"reproduction"`
}

// decode keeps "packages" unknown in format 1: the first release has published definitions with unknown tables.
func decode(text *config.Parsed, doc *document) error {
	var head struct {
		Format  int          `toml:"format"`
		Repeats Reproduction `toml:"reproduction"`
	}
	if _ = text.Decode(&head); head.Format != 1 || userkey.Valid(head.Repeats.Key) {
		var full withPackages
		err := text.Decode(&full)
		*doc = full.document
		doc.Packages, doc.Script, doc.Reproduction = full.Table, full.OfScript, full.Repeats
		return err
	}
	err := text.Decode(doc)
	for _, e := range config.List(err) {
		if e.Key == "packages" {
			e.Problem = "needs format = 2"
		}
	}
	return err
}

// checkPackages checks the table, and makes the lock a file of the definition.
func (l *lint) checkPackages(d *Definition, files fileSource) {
	if d.Packages == nil {
		return
	}
	d.Packages.Check(func(key, problem string) { l.add(strings.TrimSuffix("packages."+key, "."), "%s", problem) })
	if d.Packages.Image != "" && d.NeedsContainer() {
		l.add("packages.image", "cannot be used with software.image, because a code can run in only one container")
	}
	if l.fileEntries != nil && files.isFile(packages.LockFile) && !slices.Contains(d.Files, packages.LockFile) {
		d.Files, l.fileEntries = append(d.Files, packages.LockFile), append(l.fileEntries, 0)
	}
}

// readLock sets d.Lock. A lock may be missing or out of date until the definition is tried or published.
func (l *lint) readLock(d *Definition, files map[string]File) error {
	if d.Packages == nil {
		return nil
	}
	l.warnOfInterpreter(d)
	if _, ok := files[packages.LockFile]; !ok {
		return nil
	}
	text, err := load(files, packages.LockFile, config.MaxFile)
	if err != nil {
		return err
	}
	if d.Lock, err = packages.ParseLock(text); err != nil {
		l.add("packages", "%.300s; restore the lock file, or delete it to get a new one", err)
	}
	return nil
}

// ownInterpreter matches commands that would not use the Python or R of the environment.
var ownInterpreter = lazyregexp.New(`^/\S*/(python[\d.]*|Rscript)\b|\b(uv|pipx) run\b`)

func (l *lint) warnOfInterpreter(d *Definition) {
	start := d.Run.Interpreter
	if len(d.Run.Command) > 0 {
		start = d.Run.Command[0].List
	}
	if found := ownInterpreter.FindString(strings.Join(start, " ")); found != "" && d.Packages.Image == "" {
		l.warnings = append(l.warnings, fmt.Sprintf("run: %q does not use the code's packages; to use them, name "+
			`the interpreter without a directory, as in "#!/usr/bin/env python3"`, found))
	}
}
