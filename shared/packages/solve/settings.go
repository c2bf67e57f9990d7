package solve

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"consort/shared/lazyregexp"
	"consort/shared/packages/wanted"
)

// A script's lock depends on more than its list. Whatever this machine can read is part of the lock's key. With
// anything else, the list is solved for each command, and the versions stay where they can.

var (
	// harmlessVariable matches the variables of uv and pip that cannot change which files are chosen.
	harmlessVariable = lazyregexp.New(`^(UV|PIP)_(.*(CACHE|TIMEOUT|RETRIES|PROGRESS|CERT|TLS|PROXY|USERNAME|PASSWORD|TOKEN|` +
		`CONCURRENT|COLOR|VERBOSE|QUIET).*|OFFLINE|LINK_MODE|COMPILE_BYTECODE|PROJECT_ENVIRONMENT|RUN_RECURSION_DEPTH|` +
		`INTERNAL_.*|TOOL_.*|DISABLE_PIP_VERSION_CHECK)=`)
	includesList = lazyregexp.New(`(?m)^\s*(-[rc]|--requirement|--constraint)`)
)

// solverSettings returns what changes the choice of uv besides the list's entries. It is nil for most users.
func (p *Project) solverSettings() []any {
	all := p.readUVSettings().tables
	for _, entry := range slices.Sorted(slices.Values(os.Environ())) {
		isOfSolver := strings.HasPrefix(entry, "UV_") || strings.HasPrefix(entry, "PIP_")
		if isOfSolver && !harmlessVariable.MatchString(entry) && !strings.HasSuffix(entry, "=") {
			all = append(all, withoutLogins(entry))
		}
	}
	for _, file := range limitingFiles() {
		text, _ := readLimited(p.path(file)) // uv reports a missing file
		all = append(all, expanded(string(text)))
	}

	hasSubdirectory := func(r wanted.Requirement) bool { return subdirectoryOf(r.Source) != "" }
	if p.readBuildSettings().isSet || slices.ContainsFunc(p.list.Pip, hasSubdirectory) {
		all = append(all, "builds") // the cache can have a lock that was made without regard to these
	}

	texts := slices.Concat(p.list.Options, p.list.Verbatim)
	for _, r := range slices.Concat(p.list.Pip, p.list.Constraints) {
		texts = append(texts, r.Text+r.Source)
	}
	for _, text := range slices.Sorted(slices.Values(texts)) {
		if hasVariable(text) {
			all = append(all, expanded(text))
		}
	}

	for _, dir := range p.linkFolders() {
		entries, _ := os.ReadDir(dir) // it may be a URL
		for _, entry := range entries {
			if info, err := os.Stat(filepath.Join(dir, entry.Name())); err == nil && packageFile.MatchString(entry.Name()) {
				all = append(all, fmt.Sprint(entry.Name(), info.Size(), info.ModTime().UnixNano()))
			}
		}
	}
	return all
}

var packageFile = lazyregexp.New(`\.(whl|zip|tar\.\w+|tgz)$`)

// hasVariable reports whether a text has ${NAME} outside a login.
func hasVariable(text string) bool { return variable.MatchString(withoutLogins(text)) }

func expanded(text string) string {
	return variable.ReplaceAllStringFunc(withoutLogins(text), os.ExpandEnv)
}

// limitingFiles returns the constraints and overrides that variables name.
func limitingFiles() []string {
	return strings.Fields(os.Getenv("UV_CONSTRAINT") + " " + os.Getenv("UV_OVERRIDE") + " " + os.Getenv("PIP_CONSTRAINT"))
}

// linkFolders returns the places of --find-links.
func (p *Project) linkFolders() []string {
	places := slices.Concat(p.readUVSettings().Links, strings.Split(os.Getenv("UV_FIND_LINKS"), ","),
		strings.Fields(os.Getenv("PIP_FIND_LINKS")))
	for _, option := range p.list.Options {
		if place, isLink := strings.CutPrefix(option, "--find-links="); isLink {
			places = append(places, expanded(place))
		}
	}
	places = slices.DeleteFunc(places, func(place string) bool { return place == "" })
	for i := range places {
		places[i] = p.path(wanted.LocalPath(places[i]))
	}
	return places
}

// hasUnreadParts reports whether uv reads a list that is not in the key of the lock.
func (p *Project) hasUnreadParts() bool {
	if len(p.list.Pip) == 0 {
		return false
	}
	lines := slices.Clone(p.list.Verbatim)
	for _, r := range p.list.Pip {
		lines = append(lines, r.Text)
	}
	for _, file := range limitingFiles() {
		if strings.Contains(file, "://") {
			return true
		}
		text, _ := readLimited(p.path(file)) // uv reports a missing file
		lines = append(lines, string(text))
	}
	return slices.ContainsFunc(lines, includesList.MatchString)
}

// leaveHeaderToUV lets "uv lock --script" choose the packages of a script's header if uv has files with settings. Some
// of these settings are only for projects or for "uv pip", and "uv run" ignores them for a script.
func (p *Project) leaveHeaderToUV(list *wanted.List) {
	isHeader := p.Bundle.Definition.Script != nil && filepath.Ext(list.File) == ".py" && len(list.Pip) > 0
	if !isHeader {
		return
	}
	reader := *p
	reader.list = &wanted.List{Origin: wanted.Origin{UV: &wanted.UVProject{File: list.File, IsScript: true}}}
	if reader.readUVSettings().tables != nil {
		list.UV = reader.list.UV
		list.File = ""
	}
}
