package main

import (
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"

	"consort/coordinator/downloads"
)

const thisPlatform = runtime.GOOS + "-" + runtime.GOARCH

// program is consort or consort-agent for one platform.
type program struct {
	name, platform string
	path           string // of the built file
	data           []byte
}

func programsFor(name, platforms string) (all []program) {
	for platform := range strings.SplitSeq(platforms, ",") {
		all = append(all, program{name: name, platform: platform})
	}
	return all
}

func (p program) system() string {
	system, _, _ := strings.Cut(p.platform, "-")
	return system
}

func (p program) processor() string { return strings.TrimPrefix(p.platform, p.system()+"-") }

func (p program) fileName() string { return downloads.FileName(p.name, p.platform) }

// goCommand returns a command of the go tool for the package and the platform of the program.
func (p program) goCommand(args ...string) *exec.Cmd {
	cmd := exec.Command("go", append(args, "./cmd/"+p.name)...)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS="+p.system(), "GOARCH="+p.processor(),
		"GOAMD64=v1", "GOARM64=v8.0")
	return cmd
}

// build compiles all programs. They contain no path of this machine, and nothing from git but the version.
func (r *release) build() error {
	for i := range r.programs {
		p := &r.programs[i]
		log.Printf("compiling %s for %s", p.name, p.platform)
		p.path = filepath.Join(r.work, p.platform, p.fileName())
		_, err := output(p.goCommand("build", "-trimpath", "-buildvcs=false", "-o", p.path,
			"-ldflags", "-s -w -X consort/shared/telemetry.version="+r.version.program))
		if err != nil {
			return err
		}
		if p.data, err = os.ReadFile(p.path); err != nil {
			return err
		}
	}
	return nil
}

func (r *release) program(name, platform string) (program, error) {
	for _, p := range r.programs {
		if p.name == name && p.platform == platform {
			return p, nil
		}
	}
	return program{}, fmt.Errorf("%s for %s is needed, but it is not in the list of platforms", name, platform)
}
