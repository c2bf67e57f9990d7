package main

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"consort/coordinator/downloads"
)

// object is a JSON object. Its keys are written in sorted order.
type object = map[string]any

var summaries = map[string]string{
	downloads.ClientName: "Run astronomy codes on the clusters of several observatories",
	downloads.AgentName:  "Run the jobs of a Consort federation at this site",
}

var descriptions = map[string]string{
	downloads.ClientName: "The command line for users, and the coordinator: a server for IVOA UWS jobs\nwith provenance.",
	downloads.AgentName:  "The agent asks the coordinators for jobs, runs them in the batch system of the\nsite, and sends the results back.",
}

const settingsPath = "etc/consort/coordinator.toml"

// writePackages lets nfpm write the packages of both programs for a platform, in formats such as "deb".
func (r *release) writePackages(platform string, formats ...string) error {
	for _, name := range []string{downloads.ClientName, downloads.AgentName} {
		for _, format := range formats {
			log.Printf("%s.%s for %s", name, format, platform)
			if err := r.writePackage(name, platform, format); err != nil {
				return fmt.Errorf("package %s: %w", name, err)
			}
		}
	}
	return nil
}

func (r *release) writePackage(name, platform, format string) error {
	dir, err := os.MkdirTemp(r.work, "package-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	files, err := r.packageFiles(name, platform, format)
	if err != nil {
		return err
	}

	config := object{
		"name": name, "arch": strings.TrimPrefix(platform, "linux-"),
		"description": summaries[name] + "\n" + descriptions[name],
		"version":     r.version.pkg, "version_schema": "none", "mtime": r.version.time,
		"maintainer": "The Consort project", "license": "Apache-2.0", "section": "science", "priority": "optional",
		"rpm":              object{"buildhost": "consort"},
		"disable_globbing": true,
		"depends":          []string{map[string]string{"deb": "passwd", "rpm": "/usr/sbin/useradd"}[format]},
		"recommends":       []string{"bubblewrap", "ca-certificates"},
	}
	if config["contents"], err = stage(dir, files, format); err != nil {
		return err
	}
	if config["scripts"], err = stageScripts(dir, name); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(dir, "nfpm.json"), jsonOf(config), 0o600); err != nil {
		return err
	}

	cmd := exec.Command("nfpm", "package", "--config", filepath.Join(dir, "nfpm.json"), "--packager", format,
		"--target", r.out)
	cmd.Env = append(os.Environ(), "TZ=UTC", fmt.Sprint("SOURCE_DATE_EPOCH=", r.version.time.Unix()))
	_, err = output(cmd)
	return err
}

// packageFiles returns the files of a package, relative to the root.
func (r *release) packageFiles(name, platform, format string) ([]file, error) {
	files, err := r.linuxFiles(name, platform)
	if err != nil {
		return nil, err
	}
	files = below("usr", files)
	if format == "deb" { // Debian's zsh looks only here
		for i := range files {
			files[i].path = strings.Replace(files[i].path, "zsh/site-functions", "zsh/vendor-completions", 1)
		}
	}
	if name == downloads.AgentName {
		return files, nil
	}
	settings, err := os.ReadFile("scripts/packaging/coordinator.toml")
	return append(files, plain(settingsPath, settings)), err
}

// stage writes the files into a folder, and returns nfpm's list of them.
func stage(dir string, files []file, format string) ([]object, error) {
	var list []object
	for i, f := range withFolders(files) {
		entry := object{"dst": "/" + f.path, "file_info": object{"mode": f.mode.Perm()}}
		switch f.mode.Type() {
		case fs.ModeDir: // rpm removes only the folders that a package lists
			if format != "rpm" || !slices.ContainsFunc(strings.Split(f.path, "/"), isOurs) {
				continue
			}
			entry["type"] = "dir"
		case fs.ModeSymlink:
			entry["type"], entry["src"] = "symlink", string(f.data)
		default:
			source := filepath.Join(dir, fmt.Sprint(i))
			if err := os.WriteFile(source, f.data, 0o600); err != nil {
				return nil, err
			}
			entry["src"] = source
		}
		if f.path == settingsPath {
			entry["type"] = "config|noreplace"
		}
		list = append(list, entry)
	}
	return list, nil
}

func isOurs(folder string) bool { return strings.HasPrefix(folder, downloads.ClientName) }

func stageScripts(dir, name string) (object, error) {
	paths := object{}
	for _, script := range []string{"postinstall", "preremove"} {
		text, err := readScript(script, name)
		if err != nil {
			return nil, err
		}
		path := filepath.Join(dir, script)
		if err := os.WriteFile(path, text, 0o700); err != nil {
			return nil, err
		}
		paths[script] = path
	}
	return paths, nil
}

func jsonOf(value any) []byte {
	text, err := json.Marshal(value)
	must(err)
	return text
}
