package solve

import (
	"encoding/json"
	"errors"
	"os/exec"
	"path"
	"runtime"
	"strings"
	"sync"
	"testing"

	"consort/shared/testenv"
)

// TestMicromambaIsDownloaded needs the channel that the installed micromamba uses.
func TestMicromambaIsDownloaded(t *testing.T) {
	testenv.Slow(t)
	testenv.Need(t, "micromamba")
	out, err := exec.Command("micromamba", "info", "--json").Output()
	var info struct{ Channels []string }
	if err := errors.Join(err, json.Unmarshal(out, &info)); err != nil || info.Channels == nil {
		t.Fatalf("micromamba info has printed %s (%v), want its channels", out, err)
	}
	t.Setenv(mirrorVariable, info.Channels[0])
	t.Setenv("PATH", "")
	t.Setenv("MAMBA_EXE", "")

	cache := t.TempDir()
	find := func(mostLines int) {
		var lines []string
		p := &Project{Cache: cache, Note: func(text string) { lines = append(lines, text) }}
		program, err := p.micromamba(t.Context())
		version, _ := exec.Command(program, "--version").Output()
		if err != nil || strings.TrimSpace(string(version))+"-0" != micromambaRelease || len(lines) > mostLines {
			t.Errorf("got version %q (%v) after %q, want %s after at most %d lines", version, err, lines, micromambaRelease, mostLines)
		}
	}
	var both sync.WaitGroup
	both.Go(func() { find(1) })
	both.Go(func() { find(1) })
	both.Wait()

	t.Setenv(mirrorVariable, "file:///nowhere")
	find(0)
}

func TestOtherMicromambaIsRefused(t *testing.T) {
	a := &author{T: t, dir: t.TempDir(), cache: t.TempDir()}
	file := micromambaFiles[runtime.GOOS+"/"+runtime.GOARCH]
	t.Setenv(mirrorVariable, fileURL(a.dir))
	a.write(path.Join(a.dir, file.platform, "micromamba-"+micromambaRelease+".tar.bz2"), "another file")
	t.Setenv("PATH", "")
	t.Setenv("MAMBA_EXE", "")

	p := &Project{Cache: a.cache, Note: func(string) {}}
	for range 2 {
		_, err := p.micromamba(t.Context())
		if !errors.Is(err, ErrNoMicromamba) || !strings.Contains(err.Error(), file.sha256) || !strings.Contains(err.Error(), manualInstallation()) {
			t.Errorf("got %v, want the expected SHA-256 and the command that installs the program", err)
		}
	}
}
