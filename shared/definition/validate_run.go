package definition

import (
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"unicode"

	"consort/shared/config"
)

// MaxFiles is the maximum number of files that a definition can list. One command must have room for all of them.
const MaxFiles = 400

// ReservedDir is the agent's folder in the working directory. Definitions must not use it.
const ReservedDir = ".consort"

// pathProblem returns why p is not a valid path in the working directory, or "" if it is.
func pathProblem(p string) string {
	switch {
	case p == "" || p == "." || !fs.ValidPath(p) || len(p) > 255:
		return `must be a relative path without "..", such as "data/list.txt"`
	case strings.HasPrefix(p, "-"):
		return `must not begin with "-"`
	case strings.ContainsFunc(p, func(r rune) bool { return r == '\\' || !unicode.IsPrint(r) }):
		return "must contain only printable characters, and no backslash"
	case p == ReservedDir || strings.HasPrefix(p, ReservedDir+"/"):
		return ReservedDir + " is reserved"
	case strings.Contains("/"+strings.ToLower(p)+"/", "/.git/"): // git would run its commands for whoever reads the code
		return "must not be in .git"
	}
	return ""
}

// patternProblem returns why p is not a valid path or pattern of path.Match, or "" if it is.
func patternProblem(p string) string {
	if problem := pathProblem(p); problem != "" {
		return problem
	}
	for part := range strings.SplitSeq(p, "/") {
		if part != "**" && strings.Contains(part, "**") {
			return `"**" must be a whole path component, as in "**/*.fits"`
		}
	}
	if _, err := path.Match(p, ""); err != nil {
		return `is not a valid pattern; supported: "*", "?", "[a-z]" and "**"`
	}
	return ""
}

func isPattern(p string) bool { return strings.ContainsAny(p, "*?[") }

func (l *lint) checkFiles(d *Definition) {
	seen := map[string]bool{MainFile: true}
	for i, name := range d.Files {
		key := l.fileKey(i)
		if problem := pathProblem(name); problem != "" {
			l.add(key, "%s", problem)
		}
		if seen[name] || strings.HasPrefix(name, MainFile+"/") {
			l.add(key, "%q is a duplicate; %s is always part of a definition", clip(name), MainFile)
		}
		seen[name] = true
	}

	if len(d.Files) > MaxFiles && len(d.FilePatterns) > 0 {
		l.add("files", "matches more than %d files, which is the limit", MaxFiles)
	} else if len(d.Files) > MaxFiles {
		l.add("files", "lists %d files; the limit is %d", len(d.Files), MaxFiles)
	}

	for i, c := range d.Config {
		key := fmt.Sprintf("config[%d]", i)
		if problem := pathProblem(c.File); problem != "" {
			l.add(key+".file", "%s", problem)
		}
		if !slices.Contains(d.Files, c.Template) {
			l.add(key+".template", `%q is not listed in "files"`, clip(c.Template))
		}
		l.checkEnum(key+".style", string(c.Style), texts(Styles))
	}
}

// checkPathConflicts checks that files, inputs and outputs have different paths, and that none is inside another.
func (l *lint) checkPathConflicts(d *Definition) {
	files := map[string]string{}   // path -> description of the file
	folders := map[string]string{} // path -> description of a file in the folder
	add := func(key, name, description string) {
		if pathProblem(name) != "" {
			return // reported with its key
		}
		if other, exists := files[name]; exists {
			l.add(key, "%q is already the path of %s", clip(name), other)
			return
		}
		if other, exists := folders[name]; exists {
			l.add(key, "%q is already a directory that contains %s, so it cannot also be a file", clip(name), other)
			return
		}
		files[name] = description
		for dir := path.Dir(name); dir != "." && dir != "/"; dir = path.Dir(dir) {
			if other, exists := files[dir]; exists {
				l.add(key, "%q would be inside %s, which is not a directory", clip(name), other)
				return
			}
			folders[dir] = description
		}
	}

	for i, f := range d.PlacedFiles() {
		if !slices.Contains(d.Files[:i], f) { // checkFiles reports duplicates
			add(l.fileKey(i), f, "the file "+clip(f))
		}
	}

	for i, c := range d.Config {
		add(fmt.Sprintf("config[%d].file", i), c.File, "the configuration file "+clip(c.File))
	}

	for i, in := range d.Inputs {
		sharesFolder := func(other Input) bool { return other.File == in.File && other.Writable == in.Writable }
		if d.Format < 2 || !in.KeepsNames() || !slices.ContainsFunc(d.Inputs[:i], sharesFolder) {
			add(fmt.Sprintf("input[%d].file", i), strings.TrimSuffix(in.File, "/"), "input "+in.Name)
		}
	}

	for i, o := range d.Outputs {
		isChangedInput := func(in Input) bool {
			return in.Writable && strings.HasPrefix(o.File+"/", strings.TrimSuffix(in.File, "/")+"/")
		}
		if j := slices.IndexFunc(d.Inputs, func(in Input) bool { return in.File == o.File && !in.Writable }); j >= 0 {
			l.add(fmt.Sprintf("output[%d].file", i), "%q is already the path of input %s; if the code changes it, give the "+
				"input writable = true", clip(o.File), d.Inputs[j].Name)
		} else if o.File != "" && !isPattern(o.File) && !slices.ContainsFunc(d.Inputs, isChangedInput) {
			add(fmt.Sprintf("output[%d].file", i), o.File, "output "+o.Name)
		}
	}
}

func (l *lint) checkRun(d *Definition) {
	r := &d.Run
	switch {
	case r.Script == "" && len(r.Command) == 0:
		l.add("run", "must set command or script")
	case r.Script != "" && !slices.Contains(d.Files, r.Script):
		l.add("run.script", `%q is not listed in "files"`, clip(r.Script))
	case r.Script != "" && len(r.Command) > 0 && !usesScript(r.Command):
		l.add("run.command", "must contain {script}, because run.script is set")
	case len(r.Command) > 0 && len(r.Command[0].List) == 1 && r.Command[0].List[0] == "{script}":
		l.add("run.command[0]", `must begin with the script's interpreter, as in ["python3", "{script}"]`)
	}

	if r.Launcher != "" {
		l.checkEnum("run.launcher", r.Launcher, Launchers)
	}
	l.checkLength("run.command", len(r.Command))

	for i, e := range r.Command {
		l.checkElement(fmt.Sprintf("run.command[%d]", i), d, e)
	}
	if len(r.Command) > 0 && !isProgram(r.Command[0]) {
		l.add("run.command[0]", "must name the program, and must not contain {param.…} or {input.…}")
	}

	for _, name := range sortedKeys(r.Environment) {
		l.checkVariable("run.environment."+name, d, name, r.Environment[name])
	}
	if r.Stdin != "" {
		l.checkStdin(d, r.Stdin)
	}
	l.checkExitCodes(&r.Exit)
}

// isProgram reports whether the first element of a command is a program that the user of a job cannot change.
func isProgram(e Element) bool {
	return !e.IsList && e.List[0] != "" &&
		!strings.Contains(e.List[0], "{param.") && !strings.Contains(e.List[0], "{input.") &&
		!hasJobPlaceholder(e.List[0])
}

func usesScript(command []Element) bool {
	return slices.ContainsFunc(command, func(e Element) bool {
		return slices.ContainsFunc(e.List, func(s string) bool { return strings.Contains(s, "{script}") })
	})
}

func (l *lint) checkElement(key string, d *Definition, e Element) {
	if e.IsList && len(e.List) == 0 {
		l.add(key, "must not be an empty list")
	}
	if e.When != "" {
		l.checkCondition(key+".when", d, e.When)
	}

	for i, s := range e.List {
		at := key
		if e.IsList {
			at = fmt.Sprintf("%s[%d]", key, i)
		}
		l.checkNoNUL(at, s)
		if d.Format < 2 && hasJobPlaceholder(s) {
			l.add(at, "{job.…} needs format = 2")
		}
		if len(s) > MaxArgument {
			l.add(at, "must not be longer than %d bytes", MaxArgument)
		}
		parts := l.parsePlaceholders(at, d, s)
		if len(parts) < 2 {
			continue
		}
		for _, p := range parts {
			if d.canHaveMany(p) || d.isSplit(p) {
				l.add(at, "{%s} can have several values, so it must be a separate argument", p.name())
			}
		}
	}
}

func (l *lint) checkCondition(key string, d *Definition, name string) {
	switch p := d.Parameter(name); {
	case p == nil || p.Name != name:
		l.add(key, "unknown parameter %q; available: %s", clip(name), joinNames(parameterNames(d)))
	case p.Type != Boolean || p.isArray() || p.Multiplicity.Many() || p.Secret:
		l.add(key, "parameter %s must be a boolean with a single value, and must not be secret", name)
	}
}

// parsePlaceholders splits a text at its placeholders and checks them.
func (l *lint) parsePlaceholders(key string, d *Definition, s string) []part {
	parts, err := parseParts(s)
	if err != nil {
		l.add(key, "%v", err)
		return nil
	}
	if !l.countPlaceholders(key, parts) {
		return nil
	}
	for _, p := range parts {
		if problem := d.placeholderProblem(p); problem != "" {
			l.add(key, "%s", problem)
		}
	}
	return parts
}

// placeholderProblem returns why a placeholder is not allowed, or "" if it is.
func (d *Definition) placeholderProblem(p part) string {
	switch p.kind {
	case paramRef:
		param := d.ParameterOfValue(p.text)
		if param == nil || param.Name != p.text {
			return fmt.Sprintf("{%s}: unknown parameter; available: %s", p.name(), joinNames(parameterNames(d)))
		}
		if param.Secret {
			return fmt.Sprintf("{%s} is secret; the code must read it from the file $CONSORT_SECRETS", p.name())
		}
	case inputRef:
		if in := d.Input(p.text); in == nil || in.Name != p.text {
			return fmt.Sprintf("{%s}: unknown input; available: %s", p.name(), joinNames(inputNames(d)))
		}
	case resourceRef:
		if !slices.Contains(ResourceKeys, p.text) {
			return fmt.Sprintf("{%s}: unknown resource; supported: %s", p.name(), strings.Join(ResourceKeys, ", "))
		}
	case scriptRef:
		if d.Run.Script == "" {
			return "{script}: run.script is not set"
		}
	}
	return ""
}

// name returns the text between the braces.
func (p part) name() string {
	switch p.kind {
	case paramRef:
		return "param." + p.text
	case inputRef:
		return "input." + p.text
	case resourceRef:
		return "resource." + p.text
	case jobRef:
		return "job." + p.text
	}
	return "script"
}

// canHaveMany reports whether a placeholder can expand to several arguments.
func (d *Definition) canHaveMany(p part) bool {
	switch p.kind {
	case paramRef:
		param := d.Parameter(p.text)
		return param != nil && param.Multiplicity.Many()
	case inputRef:
		in := d.Input(p.text)
		return in != nil && in.Multiplicity.Many()
	}
	return false
}

// checkVariable checks one environment variable. It must not contain values of users, which could change how programs
// behave. The owner of a script signs its values.
func (l *lint) checkVariable(key string, d *Definition, name, value string) {
	if err := CheckVariableName(name); err != nil {
		l.add(key, "%v", err)
	}
	l.checkNoNUL(key, value)
	if part := config.NeedsShell(value); part != "" && d.Script == nil {
		l.warnings = append(l.warnings, fmt.Sprintf("%s: %s is not expanded, because no shell reads this value; "+
			"set this variable in a script instead", key, part))
	}
	for _, p := range l.parsePlaceholders(key, d, value) {
		if p.kind == jobRef {
			l.add(key, "{%s} is only supported in run.command", p.name())
		}
		if p.kind == paramRef && d.Script == nil || d.canHaveMany(p) {
			l.add(key, "{%s}: users must not set environment variables; "+
				"use an argument, a configuration file or $CONSORT_PARAMS", p.name())
		}
	}
}

func (l *lint) checkStdin(d *Definition, s string) {
	parts := l.parsePlaceholders("run.stdin", d, s)
	if len(parts) != 1 || parts[0].kind != inputRef || d.canHaveMany(parts[0]) {
		l.add("run.stdin", `must be "{input.NAME}", where NAME is a single-file input`)
	} else if in := d.Input(parts[0].text); in != nil && in.Unpack {
		l.add("run.stdin", "must not be an input with unpack, because such an input is a folder")
	}
}

func (l *lint) checkExitCodes(e *Exit) {
	seen := map[int]bool{}
	for _, list := range []struct {
		key   string
		codes []int
	}{{"ok", e.OK}, {"user", e.User}, {"transient", e.Transient}} {
		for i, code := range list.codes {
			key := fmt.Sprintf("run.exit.%s[%d]", list.key, i)
			if code < 0 || code > 255 {
				l.add(key, "must be from 0 to 255")
			}
			if seen[code] {
				l.add(key, "exit code %d is a duplicate", code)
			}
			seen[code] = true
		}
	}
	if len(e.OK) == 0 {
		l.add("run.exit.ok", "must contain at least one exit code")
	}
}
