// Command release builds all files of a release. Run it with "make release"; docs/developers/releasing.md lists the
// files. Their bytes depend only on the source and the version of Go: all times are the time of the commit.
package main

import (
	"crypto/sha256"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"consort"
	"consort/coordinator/downloads"
	"consort/shared/python"
)

// The platforms of a release. On Linux, the client is also the coordinator.
const (
	clientPlatforms = "darwin-amd64,darwin-arm64,linux-amd64,linux-arm64,windows-amd64"
	agentPlatforms  = "linux-amd64,linux-arm64"
)

// release is one run of this program, in the root of the repository.
type release struct {
	version  version
	out      string // folder of the results
	work     string // temporary folder
	programs []program
	licences []byte
	help     map[string][]file // man pages and completions, by the name of the program
}

func main() {
	log.SetFlags(0)
	out := flag.String("out", "dist", "`folder` for the files; it must not exist")
	clients := flag.String("clients", clientPlatforms, "`platforms` of consort")
	agents := flag.String("agents", agentPlatforms, "`platforms` of consort-agent")
	onlyDeb := flag.Bool("only-deb", false, "write only the .deb files for this machine")
	flag.Parse()

	programs := slices.Concat(programsFor(downloads.ClientName, *clients), programsFor(downloads.AgentName, *agents))
	if err := run(*out, programs, *onlyDeb); err != nil {
		log.Fatal("release: ", err)
	}
}

// run fills a temporary folder, and renames it at the end. So the folder out is complete if it exists.
func run(out string, programs []program, onlyDeb bool) error {
	if _, err := os.Lstat(out); err == nil {
		return fmt.Errorf("%s exists; remove it first", out)
	}
	v, err := readVersion()
	if err != nil {
		return err
	}
	work, err := os.MkdirTemp(filepath.Dir(out), ".release-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	if work, err = filepath.Abs(work); err != nil {
		return err
	}

	r := &release{version: v, out: filepath.Join(work, "out"), work: work, programs: programs}
	steps := []func() error{r.build, r.collectLicences, r.collectHelp, r.writeAll, r.writeChecksums}
	if onlyDeb {
		steps[3] = func() error { return r.writePackages(thisPlatform, "deb") }
	}
	if err := os.Mkdir(r.out, 0o755); err != nil {
		return err
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return os.Rename(r.out, out)
}

func (r *release) writeAll() error {
	for _, p := range r.programs {
		if p.name != downloads.ClientName {
			continue
		}
		if err := r.writePlatform(p); err != nil {
			return fmt.Errorf("%s: %w", p.platform, err)
		}
	}

	wheel, err := python.Built()
	if err != nil {
		return err
	}
	if err := r.write(wheel.Name, content(wheel.Data)); err != nil {
		return err
	}
	if err := r.write(changelogFile, content([]byte(consort.Changelog))); err != nil { // to be read before an upgrade
		return err
	}
	return r.write("LICENCES.txt", content(r.licences))
}

func (r *release) writePlatform(client program) error {
	if client.system() != "linux" {
		return r.writeArchive(client, r.clientFiles(client))
	}
	files, err := r.linuxArchiveFiles(client.platform)
	if err != nil {
		return err
	}
	if err := r.writeArchive(client, files); err != nil {
		return err
	}
	if err := r.writePackages(client.platform, "deb", "rpm"); err != nil {
		return err
	}
	return r.writeImage(client)
}

func (r *release) writeChecksums() error {
	entries, err := os.ReadDir(r.out)
	if err != nil {
		return err
	}
	var text []byte
	for _, e := range entries {
		data, err := os.ReadFile(filepath.Join(r.out, e.Name()))
		if err != nil {
			return err
		}
		text = fmt.Appendf(text, "%x  %s\n", sha256.Sum256(data), e.Name())
	}
	return r.write("SHA256SUMS", content(text))
}

// write creates a file of the release.
func (r *release) write(name string, fill func(io.Writer) error) error {
	log.Print(name)
	f, err := os.Create(filepath.Join(r.out, name))
	if err != nil {
		return err
	}
	defer f.Close()
	if err := fill(f); err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	return f.Close()
}

func content(data []byte) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	}
}

// output runs a command, and returns its standard output. The error has its messages.
func output(cmd *exec.Cmd) ([]byte, error) {
	var messages strings.Builder
	cmd.Stderr = &messages
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w\n%s%s", cmd, err, out, &messages)
	}
	return out, nil
}
