package software

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"consort/agent/policy"
)

// Pin completes the table of a software whose From names an image: with the program that runs it, unless Container is
// set, and with its digest.
func Pin(ctx context.Context, s *policy.Software) (err error) {
	if s.Container == "" {
		if s.Container, err = runtimeOf(s.From); err != nil {
			return err
		}
	}
	if s.Container == policy.Podman {
		return pinPodman(ctx, s)
	}

	if s.From, err = filepath.Abs(s.From); err != nil {
		return err
	}
	if s.Container == policy.Charliecloud {
		digests, err := bundleDigests(s.From)
		if err == nil {
			s.Image = digests[len(digests)-1]
		}
		return err
	}
	s.Image, _, err = digestOf(ctx, s.From)
	return err
}

// runtimeOf returns the program for an image. What is neither a path nor a file is the name of an image of Podman.
func runtimeOf(image string) (string, error) {
	if _, err := os.Stat(filepath.Join(image, "umoci.json")); err == nil {
		return policy.Charliecloud, nil
	}
	_, err := os.Stat(image)
	switch {
	case err == nil:
		return policy.Apptainer, nil
	case strings.Contains(image, "://"):
		return "", fmt.Errorf("%s is a URL; download the image with apptainer pull or podman pull, and give the "+
			"downloaded image instead", image)
	case filepath.IsAbs(image) || strings.HasPrefix(image, ".") ||
		slices.Contains([]string{".sif", ".simg", ".img"}, filepath.Ext(image)):
		return "", fmt.Errorf("find the image: %w", err)
	}
	return policy.Podman, nil
}

// pinPodman asks Podman for the full name and the digest of an image that this account has.
func pinPodman(ctx context.Context, s *policy.Software) error {
	cmd := exec.CommandContext(ctx, "podman", "image", "inspect", `--format={{join .RepoDigests " "}}`, "--", s.From)
	cmd.Env = os.Environ()
	for name, value := range s.Environment {
		if name != "PATH" { // the others may choose Podman's storage
			cmd.Env = append(cmd.Env, name+"="+value)
		}
	}
	var messages bytes.Buffer
	cmd.Stderr = &messages
	out, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("%s is neither a file nor an image that Podman has; pull it with the agent's account: %w: %s",
			s.From, err, bytes.TrimSpace(messages.Bytes()))
	}

	names := strings.Fields(string(out))
	if len(names) == 0 {
		return fmt.Errorf(`the image %s has no name with a digest; give it a name with "podman tag"`, s.From)
	}
	s.From, s.Image, _ = strings.Cut(names[max(0, slices.Index(names, s.From))], "@")
	return nil
}

// RuntimeFolder returns the folder in this program's PATH that has the program for a kind of container, or nothing.
func RuntimeFolder(container string) string {
	programs := map[string][]string{
		policy.Apptainer: {"apptainer", "singularity"}, policy.Charliecloud: {"ch-run"}, policy.Podman: {"podman"},
	}
	for _, name := range programs[container] {
		if path, err := exec.LookPath(name); err == nil {
			return filepath.Dir(path)
		}
	}
	return ""
}

// PinModules replaces each module that was named without a version by the one that was loaded for it. loaded is the
// variable LOADEDMODULES of a job.
func PinModules(s *policy.Software, loaded string) {
	for i, name := range s.Modules {
		for full := range strings.SplitSeq(loaded, ":") {
			if strings.HasPrefix(full, name+"/") {
				s.Modules[i] = full
			}
		}
	}
}

// NamedVersion returns the version of the conda package or of the module with the name of a software. It is empty if
// there is none. The modules of a container only provide its runtime.
func NamedVersion(name string, s policy.Software) string {
	if s.Conda != "" {
		return condaVersion(s.Conda, name)
	}
	for _, module := range s.Modules {
		version := filepath.Base(module)
		if s.Container == "" && strings.EqualFold(filepath.Base(filepath.Dir(module)), name) &&
			strings.ContainsAny(version, "0123456789") {
			return version
		}
	}
	return ""
}

func condaVersion(prefix, name string) string {
	files, _ := os.ReadDir(filepath.Join(prefix, "conda-meta")) // the trial reports a folder that is no environment
	for _, f := range files {
		var record struct{ Name, Version string }
		if strings.HasPrefix(f.Name(), name+"-") &&
			readJSON(filepath.Join(prefix, "conda-meta", f.Name()), &record) == nil && record.Name == name {
			return record.Version
		}
	}
	return ""
}
