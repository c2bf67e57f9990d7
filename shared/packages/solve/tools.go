package solve

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"consort/shared/atomicfile"
	"consort/shared/lazyregexp"
	"consort/shared/value"
)

// run runs a program in the definition's folder, and returns its standard output. The error has its messages.
func (p *Project) run(ctx context.Context, env []string, program string, args ...string) ([]byte, error) {
	var messages bytes.Buffer
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.Stderr, cmd.WaitDelay = p.Dir, &messages, time.Second
	cmd.Env = slices.Concat(os.Environ(), []string{"NO_COLOR=1", "PYTHONPATH=", "PYTHONNOUSERSITE=1"}, env)
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %s", filepath.Base(program), cmp.Or(strings.TrimSpace(messages.String()), err.Error()))
	}
	return out, err
}

// scratch makes a temporary folder on the disk of the cache. The caller removes it.
func (p *Project) scratch() (string, error) {
	if err := os.MkdirAll(filepath.Join(p.Cache, "packages"), 0o700); err != nil {
		return "", err
	}
	return os.MkdirTemp(p.Cache, "tmp-")
}

// tools is a conda environment for this machine, which solves and builds wheels.
type tools struct {
	uv, python string
	minor      int      // of Python
	options    []string // that choose the indexes
}

// openTools sets p.tools, and installs them at their first use.
func (p *Project) openTools(ctx context.Context, target python) error {
	if p.tools != nil && p.tools.minor == target.minor {
		return nil
	}
	version := fmt.Sprintf("3.%d", target.minor)
	link := filepath.Join(p.Cache, "tools-"+version) // has the folder of a complete installation
	prefix, _ := os.ReadFile(link)
	t := toolsIn(string(prefix))
	if t == nil {
		p.progressf("Installing uv and Python %s into %s, to choose and build wheels.", version, p.Cache)
		dir := link + "-" + rand.Text()[:6]
		args := slices.Concat([]string{"--prefix", dir}, p.channelOptions(), []string{"uv>=0.9", "pip", "python=" + version})
		if _, err := p.create(ctx, nil, args...); err != nil {
			return errors.Join(err, os.RemoveAll(dir))
		}
		if t = toolsIn(dir); t == nil {
			return fmt.Errorf("the tools were installed into %s, but uv or Python is missing there", dir)
		}
		if err := atomicfile.Write(link, []byte(dir), 0o600); err != nil {
			return err
		}
	}
	t.minor = target.minor
	settings, err := p.run(ctx, nil, t.python, "-m", "pip", "config", "list")
	t.options, p.tools = indexOptions(string(settings), p.listOptions()), t
	return err
}

// toolsIn returns nil if a program is missing.
func toolsIn(prefix string) *tools {
	find := func(name string) string {
		for _, dir := range []string{"bin", ".", "Library/bin", "Scripts"} {
			if path, err := exec.LookPath(filepath.Join(prefix, dir, name)); err == nil && prefix != "" {
				return path
			}
		}
		return ""
	}
	if t := (&tools{uv: find("uv"), python: find("python")}); t.uv != "" && t.python != "" {
		return t
	}
	return nil
}

var (
	pipSetting = lazyregexp.New(
		`(?m)^(?::env:|global|install)\.(index-url|extra-index-url|find-links|trusted-host|no-index)='(.*)'`)
	variable = lazyregexp.New(`\$\{\w+\}`)
)

// indexOptions joins the options of a list with the settings of pip, which uv does not read. The list overrides pip's
// variables, and these override its files.
func indexOptions(pipSettings string, ofList []string) (options []string) {
	isSet := func(name string) bool {
		return slices.ContainsFunc(options, func(o string) bool { return o == name || strings.HasPrefix(o, name+"=") })
	}
	for _, option := range ofList {
		if option = variable.ReplaceAllStringFunc(option, os.ExpandEnv); !isSet(option) {
			options = append(options, option)
		}
	}
	for _, m := range pipSetting.FindAllStringSubmatch(pipSettings, -1) { // sorted, so variables come first
		switch name := "--" + m[1]; {
		case name == "--index-url" && (isSet(name) || os.Getenv("UV_DEFAULT_INDEX")+os.Getenv("UV_INDEX_URL") != ""):
		case name == "--no-index":
			if is, _ := value.ParseBoolean(m[2]); is && !isSet(name) {
				options = append(options, name)
			}
		default:
			for _, text := range strings.Fields(strings.ReplaceAll(m[2], `\n`, " ")) {
				if _, err := os.Stat(text); name != "--find-links" || err == nil || strings.Contains(text, "://") {
					options = append(options, name+"="+text) // pip skips a missing folder, and uv does not
				}
			}
		}
	}
	return options
}

func (p *Project) uv(ctx context.Context, env []string, args ...string) ([]byte, error) {
	args = slices.Concat(args, []string{"--python", p.tools.python}, p.tools.options)
	out, err := p.run(ctx, env, p.tools.uv, args...)
	return out, shortenUnreachable(err)
}
