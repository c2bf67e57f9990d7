package solve

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"consort/shared/lazyregexp"
	"consort/shared/packages"
)

// create runs "micromamba create", and returns the packages in the order of their installation.
func (p *Project) create(ctx context.Context, env []string, args ...string) ([]choice, error) {
	program, err := p.micromamba(ctx)
	if err != nil {
		return nil, err
	}
	var answer struct {
		Actions struct {
			Link []struct {
				Name, Version, Build, Channel, Subdir, Fn, URL, SHA256 string
				Depends                                                []string
			}
		}
		Log []struct{ Level, Message string } `json:"log_history"`
	}
	out, err := p.run(ctx, env, program, slices.Concat([]string{"create", "--yes", "--json"}, args)...)
	unreadable := json.Unmarshal(out, &answer)
	if err != nil {
		words := ""
		for _, line := range answer.Log {
			if !strings.Contains(words, line.Message) {
				words += "\n" + line.Message
			}
		}
		if words = cmp.Or(strings.TrimSpace(words), err.Error()); strings.Contains(words, "Could not solve") {
			return nil, &conflict{installer + ": " + words}
		}
		return nil, shortenUnreachable(fmt.Errorf("%s: %s", installer, words))
	}
	if unreadable != nil && slices.Contains(args, "--dry-run") {
		return nil, fmt.Errorf("read the output of %s: %w", installer, unreadable)
	}

	var all []choice
	for _, l := range answer.Actions.Link {
		p.noteGlibc(l.Fn, l.Depends)
		all = append(all, choice{url: l.URL, Package: packages.Package{
			Kind: packages.Conda, Name: l.Name, Version: l.Version, Build: l.Build, File: l.Fn, SHA256: l.SHA256,
			Channel: p.withoutVariable(channelName(strings.TrimSuffix(l.Channel, "/"+l.Subdir))),
		}})
	}
	return all, nil
}

var plainChannel = lazyregexp.New(`^(?:\w+://[^/]*(?:/.*)?/)?(\w[\w/-]*)$`)

// channelName returns a name without the host and the token that a channel's URL may have.
func channelName(channel string) string {
	if m := plainChannel.FindStringSubmatch(channel); m != nil && !strings.HasSuffix(channel, "/t/"+m[1]) {
		return m[1]
	}
	return "unnamed"
}

// withoutVariable hides the name of a channel if the list has it from a variable, which may be a token.
func (p *Project) withoutVariable(name string) string {
	for _, channel := range p.list.Channels {
		if !strings.Contains(channel, name) && strings.Contains(os.ExpandEnv(channel), name) {
			return "unnamed"
		}
	}
	return name
}

// channelOptions leaves the channels to the author's settings if the list has none. Only conda-forge has the installer.
func (p *Project) channelOptions() (options []string) {
	if len(p.list.Channels) == 0 {
		return nil
	}
	for _, channel := range p.list.Channels {
		options = append(options, "--channel="+os.ExpandEnv(channel))
	}
	if !strings.Contains(strings.Join(options, " "), "conda-forge") {
		options = append(options, "--channel=conda-forge")
	}
	return append(options, "--override-channels")
}

// solveConda solves for the oldest machine that the environment is for, never for this one.
func (p *Project) solveConda(
	ctx context.Context, e *packages.Environment, pins []pin, args ...string,
) ([]choice, error) {
	var pinned []string
	for _, pin := range pins {
		pinned = append(pinned, strings.TrimSuffix(pin.name+"=="+pin.version+"="+pin.build, "="))
	}
	env := []string{
		"CONDA_OVERRIDE_GLIBC=" + e.Glibc, "CONDA_OVERRIDE_CUDA=" + p.cudaFor(e),
		"CONDA_OVERRIDE_ARCHSPEC=" + packages.Machines[e.Platform], "CONDA_OVERRIDE_LINUX=4.18",
	}
	if len(pinned) > 0 {
		env = append(env, "MAMBA_PINNED_PACKAGES="+strings.Join(pinned, ","))
	}
	return p.create(ctx, env, slices.Concat([]string{
		"--dry-run", "--platform=" + e.Platform, "--prefix", filepath.Join(p.Cache, "unused"),
	}, p.channelOptions(), args)...)
}

const installerSpec = installer + ">=2"

// chooseConda solves the list with further specs. The preferred versions come before the locked ones.
func (p *Project) chooseConda(ctx context.Context, e *packages.Environment, more []string, preferred []pin) ([]choice, error) {
	specs := []string{installerSpec}
	for _, r := range p.list.Conda {
		specs = append(specs, r.Text)
	}
	specs = append(specs, more...)
	pins := slices.Concat(preferred, p.condaPins(e.Platform))

	hasWheels := len(p.list.Pip) > 0
	if hasWheels {
		if chosen := p.recall(e, pins, specs); includes(chosen, "python") && includes(chosen, "pip") { // the first wheel is added
			return chosen, nil
		}
		specs = append(specs, "python", "pip")
	}
	if chosen := p.recall(e, pins, specs); chosen != nil {
		return chosen, nil
	}

	var err error
	chosen := p.carriedPython(ctx, e, specs, preferred)
	if chosen == nil {
		chosen, err = p.solveKeeping(ctx, e, pins, specs)
	}
	if err == nil && hasWheels {
		chosen, err = p.withUV(ctx, e, specs, chosen)
	}
	if err == nil {
		p.remember(e, specs, chosen)
	}
	if isConflict(err) && p.loosen(err.Error(), e.Platform) {
		return p.chooseConda(ctx, e, more, preferred)
	}
	return chosen, explain(err, p.list.Conda,
		"Correct the name, allow other versions, or add a channel. Packages that conda does not have can come "+
			"from pip.")
}

var absent = lazyregexp.New(`─ (\S+) (.*)does not exist`)

// loosen replaces p.list if a conflict is about builds of another platform, or versions that only pip has.
func (p *Project) loosen(conflict, platform string) (isChanged bool) {
	missing := map[string]string{}
	for _, m := range absent.FindAllStringSubmatch(conflict, -1) {
		missing[packages.NameIn(m[1])] += m[0]
	}

	list := *p.list
	list.Conda = nil
	for _, r := range p.list.Conda {
		words := missing[packages.NameIn(r.Text)]
		if words != "" && r.IsFromPip {
			list.Pip = append(slices.Clip(list.Pip), r)
			isChanged = true
			continue
		}
		if version, build := r.CutBuild(); build != "" && strings.Contains(words, build) {
			if p.Bundle.Definition.Script == nil { // see checkStated
				p.notef("Note: %s: %s has no build %s for %s, so another build of that version is used.", r.Where, version, build, platform)
			}
			r.Text = version
			isChanged = true
		}
		list.Conda = append(list.Conda, r)
	}
	p.list = &list
	return isChanged
}

// addConda adds the conda packages and their installer. It returns the Python packages in them.
func (p *Project) addConda(ctx context.Context, d *draft, chosen []choice) (provided []provision, err error) {
	e := &d.Environment
	if err := p.downloadConda(ctx, e.Platform, chosen); err != nil {
		return nil, err
	}

	for _, c := range chosen {
		if c.Name == installer {
			c.Kind = packages.Installer
		}
		inside, err := p.add(e, c.Package)
		if err != nil {
			return nil, err
		}
		for _, one := range inside {
			provided = append(provided, provision{distribution: one, conda: c.Name})
		}
		for _, r := range p.list.Conda {
			if packages.NameIn(r.Text) == c.Name && cmp.Or(r.Preferred, c.Version) != c.Version && p.Bundle.Definition.Script == nil {
				d.notef("Warning: %s: %s is %s, not %s, on %s.", r.Where, c.Name, c.Version, r.Preferred, e.Platform)
			}
		}
	}
	return provided, nil
}

// condaPins returns the versions to keep, the most important first: Python, then each package before what it needs.
func (p *Project) condaPins(platform string) (pins []pin) {
	for _, r := range p.list.Conda {
		if r.Preferred != "" {
			pins = append(pins, pin{name: packages.NameIn(r.Text), version: r.Preferred})
		}
	}
	for _, pkg := range slices.Backward(p.locked(platform)) {
		if pkg.IsFromConda() {
			pins = append(pins, pin{pkg.Name, pkg.Version, ""}, pin{pkg.Name, pkg.Version, pkg.Build})
		}
	}
	pins = slices.Compact(pins)
	i := slices.IndexFunc(pins, func(p pin) bool { return p.name == "python" })
	if i >= 0 { // if its version is gone, another one of the same series fits the other packages
		series := strings.SplitN(pins[i].version, ".", 3)
		return slices.Insert(pins, 0, pin{name: "python", version: strings.Join(series[:min(2, len(series))], ".") + ".*"})
	}
	return pins
}

// withChannelLogin adds the login of the list's channel, which micromamba leaves out of the URLs that it prints.
func (p *Project) withChannelLogin(file string) string {
	for _, channel := range p.list.Channels {
		channel = strings.TrimRight(os.ExpandEnv(channel), "/") + "/"
		if rest, isOfChannel := strings.CutPrefix(withoutLogins(file), withoutLogins(channel)); isOfChannel {
			return channel + rest
		}
	}
	return file
}

// downloadConda brings packages into the cache, and sets the SHA-256 of those for which a channel has none.
func (p *Project) downloadConda(ctx context.Context, platform string, all []choice) error {
	list, remote := "@EXPLICIT\n", map[string]*choice{}
	for i := range all {
		c := &all[i]
		if p.inspected(c.SHA256) != nil {
			continue
		}
		if !p.has(c.SHA256) && !strings.HasPrefix(c.url, "file:") {
			list, remote[c.File] = list+p.withChannelLogin(c.url)+"\n", c
		} else if err := p.download(ctx, c); err != nil {
			return err
		}
	}
	if len(remote) == 0 {
		return nil
	}

	p.progressf("Downloading %d of %d conda packages.", len(remote), len(all))
	dir, err := p.scratch()
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if err := os.WriteFile(filepath.Join(dir, "list.txt"), []byte(list), 0o600); err != nil {
		return err
	}
	_, failed := p.create(ctx, []string{"CONDA_PKGS_DIRS=" + filepath.Join(dir, "pkgs")}, "--download-only",
		"--platform="+platform, "--prefix", filepath.Join(dir, "unused"), "--file", filepath.Join(dir, "list.txt"))

	// What has arrived is kept after a failure, too. micromamba also unpacks each package, which may fail on Windows.
	var wrong error
	_ = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if c := remote[filepath.Base(path)]; err == nil && c != nil && (failed == nil || c.SHA256 != "") {
			if err := p.keepFile(&c.Package, path); err != nil {
				wrong = err
			} else {
				delete(remote, c.File)
			}
		}
		return nil
	})
	for file := range remote {
		return cmp.Or(failed, wrong, fmt.Errorf("%s has not downloaded %s into the directory %s", installer, file, dir))
	}
	return nil
}
