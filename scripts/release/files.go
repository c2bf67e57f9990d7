package main

import (
	"bytes"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	"consort"
	"consort/coordinator/downloads"
)

const changelogFile = "CHANGELOG.md"

// file is an entry of an archive or a package. Its path has slashes, and none at the start.
type file struct {
	path  string
	mode  fs.FileMode
	data  []byte // of a symbolic link: its target
	owner int    // id of user and group
}

func plain(path string, data []byte) file { return file{path: path, mode: 0o644, data: data} }

func executable(path string, data []byte) file { return file{path: path, mode: 0o755, data: data} }

// below returns the files in a folder.
func below(folder string, files []file) []file {
	files = slices.Clone(files)
	for i := range files {
		files[i].path = path.Join(folder, files[i].path)
	}
	return files
}

// withFolders adds the missing folders, and sorts by path.
func withFolders(files []file) []file {
	all := slices.Clone(files)
	for _, f := range files {
		for dir := path.Dir(f.path); dir != "."; dir = path.Dir(dir) {
			all = append(all, file{path: dir, mode: fs.ModeDir | 0o755})
		}
	}
	slices.SortStableFunc(all, func(a, b file) int { return strings.Compare(a.path, b.path) })
	return slices.CompactFunc(all, func(a, b file) bool { return a.path == b.path })
}

// clientFiles returns the content of an archive for macOS or Windows.
func (r *release) clientFiles(p program) []file {
	files := []file{executable(p.fileName(), p.data), plain("LICENCES.txt", r.licences)}
	if p.system() == "windows" {
		return files
	}
	return append(files, r.help[p.name]...)
}

// linuxFiles returns what the package of a program installs, relative to /usr.
func (r *release) linuxFiles(name, platform string) ([]file, error) {
	p, err := r.program(name, platform)
	if err != nil {
		return nil, err
	}
	unit, err := os.ReadFile("scripts/packaging/" + name + ".service")
	if err != nil {
		return nil, err
	}
	files := append([]file{
		executable("bin/"+name, p.data),
		plain("lib/systemd/system/"+name+".service", unit),
		plain("share/doc/"+name+"/copyright", r.licences),
	}, r.help[name]...)
	if name == downloads.AgentName {
		return files, nil
	}

	for _, name := range []string{"prometheus-rules.yml", "grafana-dashboard.json"} {
		data, err := os.ReadFile("scripts/packaging/" + name)
		if err != nil {
			return nil, err
		}
		files = append(files, plain("share/consort/monitoring/"+name, data))
	}
	manual, err := readManual()
	return slices.Concat(files, r.offeredFiles(p), below("share/doc/consort", manual)), err
}

// offeredFiles returns what a coordinator offers on its page "Get the programs".
func (r *release) offeredFiles(coordinator program) []file {
	files := []file{
		plain(downloads.VersionFile, []byte(r.version.program+"\n")),
		plain(downloads.LicencesFile, r.licences),
	}
	for _, p := range r.programs {
		f := plain(path.Join(downloads.ProgramsFolder, p.platform, p.fileName()), p.data) // they do not run from here
		if p.path == coordinator.path {
			f.mode = fs.ModeSymlink | 0o777
			f.data = []byte(strings.Repeat("../", strings.Count(f.path, "/")) + "bin/" + p.name)
		}
		files = append(files, f)
	}
	return files
}

// linuxArchiveFiles returns the files of both packages, for /usr/local or ~/.local.
func (r *release) linuxArchiveFiles(platform string) ([]file, error) {
	settings, err := os.ReadFile("scripts/packaging/coordinator.toml")
	if err != nil {
		return nil, err
	}
	all := []file{plain("share/doc/consort/coordinator.toml", settings)}
	for _, name := range []string{downloads.ClientName, downloads.AgentName} {
		files, err := r.linuxFiles(name, platform)
		if err != nil {
			return nil, err
		}
		all = append(all, files...)
	}

	local := strings.NewReplacer("/usr/bin/", "/usr/local/bin/", "/usr/share/", "/usr/local/share/")
	for i, f := range all {
		if ext := path.Ext(f.path); ext == ".service" || ext == ".toml" {
			all[i].data = []byte(local.Replace(string(f.data)))
		}
	}
	return all, nil
}

// readManual returns the changelog, and the folder docs under the name manual.
func readManual() ([]file, error) {
	changelog := strings.ReplaceAll(consort.Changelog, "](docs/", "](manual/")
	files := []file{plain(changelogFile, []byte(changelog))}

	docs := os.DirFS("docs")
	err := fs.WalkDir(docs, ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || !slices.Contains([]string{".md", ".png", ".svg", ".ipynb"}, path.Ext(name)) {
			return err
		}
		data, err := fs.ReadFile(docs, name)
		files = append(files, plain("manual/"+name, data))
		return err
	})
	return files, err
}

// readScript returns a script of the folder scripts/packaging for one package.
func readScript(script, name string) ([]byte, error) {
	text, err := os.ReadFile("scripts/packaging/" + script + ".sh")
	return bytes.ReplaceAll(text, []byte("@NAME@"), []byte(name)), err
}
