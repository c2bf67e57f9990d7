package layered

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"

	"consort/agent/jobfile"
	"consort/shared/lazyregexp"
	"consort/shared/packages"
)

// metadataName matches the entry in site-packages that describes a distribution, and has its name.
var metadataName = lazyregexp.New(`^([^-]+)(-.*)?\.(dist|egg)-info$`)

// replacedFiles returns what the installer would remove from the base before it installs the wheels.
func replacedFiles(base Layer, wheels []Layer) (map[string]bool, error) {
	isOfWheel := map[string]bool{}
	var modules string // the folder site-packages
	for _, wheel := range wheels {
		found, _ := fs.Glob(os.DirFS(wheel.Prefix), "lib/*/site-packages/*.dist-info") // the pattern is valid
		for _, metadata := range found {
			modules = path.Dir(metadata)
			isOfWheel[distributionOf(path.Base(metadata))] = true
		}
	}

	root, err := os.OpenRoot(base.Prefix)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	entries, _ := fs.ReadDir(jobfile.FS(root), path.Clean(modules)) // the base may have no modules

	replaced := map[string]bool{}
	for _, entry := range entries {
		if name := distributionOf(entry.Name()); name == "" || !isOfWheel[name] {
			continue
		}
		metadata := path.Join(modules, entry.Name())
		files, err := filesOf(root, metadata)
		if err != nil {
			return nil, &Conflict{fmt.Sprintf("a wheel cannot replace conda's %.100q, which does not list its files (%v); take "+
				"this package only from conda or only from pip", entry.Name(), err)}
		}
		replaced[metadata] = true
		for _, file := range files {
			file = path.Join(modules, file)
			replaced[file] = true
			if strings.HasSuffix(file, ".py") { // so that its folder of compiled modules is opened
				replaced[path.Join(path.Dir(file), "__pycache__", path.Base(file))] = true
			}
		}
	}
	return replaced, nil
}

func distributionOf(metadata string) string {
	if m := metadataName.FindStringSubmatch(metadata); m != nil {
		return packages.Normal(m[1])
	}
	return ""
}

// filesOf returns the files and folders of a distribution, relative to site-packages.
func filesOf(root *os.Root, metadata string) (files []string, _ error) {
	if strings.HasSuffix(metadata, ".egg-info") {
		return filesOfEgg(root, metadata)
	}

	text, err := readList(root, metadata+"/RECORD")
	if err != nil {
		return nil, err
	}
	table := csv.NewReader(strings.NewReader(text))
	table.FieldsPerRecord = -1
	rows, err := table.ReadAll()
	for _, row := range rows {
		files = append(files, row[0])
	}
	return files, err
}

// filesOfEgg follows pip and uv: they remove the top-level modules, except for namespace packages.
func filesOfEgg(root *os.Root, metadata string) (files []string, _ error) {
	modules, err := readList(root, metadata+"/top_level.txt")
	if err != nil {
		return nil, err
	}
	namespaces, err := readList(root, metadata+"/namespace_packages.txt")
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}

	isNamespace := map[string]bool{}
	for name := range strings.FieldsSeq(namespaces) {
		isNamespace[name] = true
	}
	for name := range strings.FieldsSeq(modules) {
		if !isNamespace[name] {
			files = append(files, name, name+".py")
		}
	}
	return files, nil
}

func readList(root *os.Root, name string) (string, error) {
	const maxList = 64 << 20
	f, _, err := jobfile.OpenIn(root, name)
	if err != nil {
		return "", err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxList))
	return string(text), err
}
