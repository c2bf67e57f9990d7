package solve

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"

	"consort/shared/atomicfile"
	"consort/shared/lazyregexp"
	"consort/shared/packages"
	"consort/shared/packages/wanted"
)

// editable is what the cache remembers of the build of a package whose modules come from the job's copy. Its paths are
// relative to the package's folder.
type editable struct {
	Wheel    packages.Package  // has no modules
	Imports  []string          // for PYTHONPATH
	Modules  []string          // the top-level modules and packages
	Copied   map[string]string // the SHA-256 of scripts and other files that the wheel installs
	Obstacle string            // why the package is installed as an ordinary wheel
}

func (p *Project) findEditables() {
	p.editables = map[string]*editable{}
	for _, r := range p.list.Pip {
		if !r.IsEditable || !r.IsLocal() || p.IsEditable == nil {
			continue
		}
		if info, err := os.Stat(p.path(r.Source)); err == nil && info.IsDir() && p.IsEditable(p.path(r.Source)) {
			p.editables[r.Source] = nil
		}
	}
}

func (p *Project) setImportPaths(ctx context.Context) error {
	p.ImportPaths = nil
	for _, r := range p.list.Pip {
		own, err := p.editableOf(ctx, &p.Bundle.Definition.Lock.Environments[0], r)
		if err != nil {
			return err
		}
		if own == nil {
			continue
		}
		for _, dir := range own.Imports {
			dir = relative(p.path("."), filepath.Join(p.path(r.Source), dir))
			if !slices.Contains(p.ImportPaths, dir) {
				p.ImportPaths = append(p.ImportPaths, dir)
			}
		}
	}
	return nil
}

// editableOf returns nil for a requirement that is installed in the ordinary way.
func (p *Project) editableOf(ctx context.Context, e *packages.Environment, r wanted.Requirement) (own *editable, err error) {
	own, isEditable := p.editables[r.Source]
	if !isEditable {
		return nil, nil
	}
	if own == nil {
		if own, err = p.loadEditable(ctx, e, p.realPath(r.Source)); err != nil {
			return nil, fmt.Errorf("%s: %w", r.Where, err)
		}
	}
	if own.Obstacle != "" {
		p.notef("Note: %s: the package is reinstalled after each edit, because %s.", r.Where, own.Obstacle)
		delete(p.editables, r.Source)
		return nil, nil
	}
	p.editables[r.Source] = own
	return own, nil
}

// loadEditable builds the package only if the files that describe it have changed.
func (p *Project) loadEditable(ctx context.Context, e *packages.Environment, dir string) (*editable, error) {
	record := func() string {
		return filepath.Join(p.Cache, "packages", packages.StubMark+packages.Fingerprint([]any{dir, description(dir)})+".json")
	}
	own := new(editable)
	text, _ := os.ReadFile(record()) // or it is built again
	if p.update == nil && json.Unmarshal(text, own) == nil && p.isIntact(ctx, own, dir) {
		return own, nil
	}

	whole, err := p.build(ctx, e, dir, forMetadata)
	if err != nil {
		return nil, err
	}
	if whole.Kind == packages.Archive {
		err = obstacle("it has compiled code")
	} else {
		own, err = p.withoutModules(whole, dir)
	}
	if reason, is := errors.AsType[obstacle](err); is {
		own = &editable{Wheel: whole, Obstacle: string(reason)}
	} else if err != nil {
		return nil, err
	}

	own.Wheel.Source = packages.StubMark + packages.Fingerprint([]any{description(dir), own.Copied, own.Imports})
	text, _ = json.Marshal(own)
	return own, atomicfile.Write(record(), text, 0o600)
}

func (p *Project) isIntact(ctx context.Context, own *editable, dir string) bool {
	for _, name := range own.Modules {
		if !exists(filepath.Join(dir, name)) {
			return false
		}
	}
	if len(own.Copied) == 0 {
		return p.has(own.Wheel.SHA256)
	}

	isWithheld, err := p.withheldFrom(ctx, dir)
	for name, before := range own.Copied {
		file := filepath.Join(dir, name)
		if sum, _, _ := hashFile(file); sum != before || err != nil || isWithheld != nil && isWithheld(file) {
			return false
		}
	}
	return p.has(own.Wheel.SHA256)
}

func exists(file string) bool {
	_, err := os.Stat(file)
	return err == nil
}

var listName = lazyregexp.New(`[\w./-]*(\.txt|\.in|\.ya?ml|VERSION|REQUIREMENTS)\b`)

// description returns a hash of each file from which a build takes the dependencies and other metadata.
func description(dir string) map[string]string {
	todo := []string{"pyproject.toml", "setup.py", "setup.cfg", "hatch.toml"}
	for _, pattern := range []string{"*requirements*", "requirements/*"} { // setup.py may compute their names
		names, _ := fs.Glob(os.DirFS(dir), pattern)
		todo = append(todo, names...)
	}

	sums := map[string]string{}
	for i := 0; i < len(todo); i++ {
		name := todo[i]
		if sums[name] != "" {
			continue
		}
		text, err := readLimited(filepath.Join(dir, name))
		if err != nil {
			continue
		}
		sums[name] = packages.Fingerprint(text)
		for _, m := range listName.FindAllStringSubmatch(string(text), -1) {
			todo = append(todo, path.Join(path.Dir(name), m[0]))
		}
		if path.Ext(name) == ".py" {
			todo = append(todo, importedFiles(name, string(text))...)
		}
		if name == "setup.py" {
			todo = append(todo, quotedFiles(dir, string(text))...)
		}
	}
	return sums
}
