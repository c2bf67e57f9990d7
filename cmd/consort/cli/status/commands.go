package status

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"consort/cmd/consort/cli/history"
	"consort/shared/shellword"
)

// Shell is what reads the commands: a POSIX shell, or PowerShell.
type Shell struct {
	Quote     func(word string) string
	IsWindows bool
}

// quote also escapes the characters that a terminal must not get.
func (sh Shell) quote(word string) string {
	isControl := func(r rune) bool { return !unicode.IsPrint(r) || r == utf8.RuneError }
	if !strings.ContainsFunc(word, isControl) {
		return sh.Quote(word)
	}
	if sh.IsWindows {
		return `"` + inPowerShell(word) + `"`
	}

	var text strings.Builder
	for _, b := range []byte(word) {
		if b < ' ' || b > '~' || strings.ContainsRune(`'\!`, rune(b)) {
			fmt.Fprintf(&text, `\%03o`, b)
		} else {
			text.WriteByte(b)
		}
	}
	return "$'" + text.String() + "'"
}

// inPowerShell escapes a text for double quotes.
func inPowerShell(word string) string {
	var text strings.Builder
	for _, r := range word {
		if !unicode.IsPrint(r) || strings.ContainsRune("\"$`“”„", r) {
			fmt.Fprintf(&text, "$([char]::ConvertFromUtf32(%d))", r)
		} else {
			text.WriteRune(r)
		}
	}
	return text.String()
}

// around returns one word with a variable in its middle.
func (sh Shell) around(before, variable, after string) string {
	if sh.IsWindows {
		return `"` + inPowerShell(before) + "${" + variable + "}" + inPowerShell(after) + `"`
	}
	return sh.quote(before) + `"$` + variable + `"` + sh.quote(after)
}

// line runs a command in a directory, and keeps its output in a variable unless that is "".
func (sh Shell) line(dir, variable, command string) string {
	if !strings.HasPrefix(dir, ".") && !sh.IsWindows { // against CDPATH, and names that begin with "-"
		dir = "./" + dir
	}
	switch {
	case dir == ".":
	case sh.IsWindows:
		command = "pushd -LiteralPath " + sh.quote(dir) + "; " + command + "; popd"
	case variable == "":
		command = "(cd " + sh.cdTarget(dir) + " && " + command + ")"
	default:
		command = "cd " + sh.cdTarget(dir) + " && " + command
	}

	switch {
	case variable == "":
		return command
	case sh.IsWindows:
		return "$" + variable + " = $(" + command + ")"
	}
	return variable + "=$(" + command + ")"
}

// cdTarget makes ".." lead to the real parent, also if the user has come through a symbolic link.
func (sh Shell) cdTarget(dir string) string {
	if strings.HasPrefix(dir, "..") {
		return "-P " + sh.quote(dir)
	}
	return sh.quote(dir)
}

// chain joins commands, so that each runs after the previous one.
func (sh Shell) chain(commands []string) string {
	if sh.IsWindows { // Windows PowerShell has no &&
		return strings.Join(commands, "; ")
	}
	return strings.Join(commands, " && ")
}

// commandWriter writes the commands of a Project.
type commandWriter struct {
	*Project
	Shell
	variables map[*task]string // for the new jobs that later commands name
	isLater   map[*task]bool   // its command must name a job whose id is not known yet
}

func (p *Project) commands(shell Shell) []string {
	w := commandWriter{p, shell, map[*task]string{}, map[*task]bool{}}
	for _, t := range p.tasks {
		for _, n := range t.needs {
			namesNewJob := n.reference != "" && isJob(n.reference) && n.mustRun
			switch {
			case w.isLater[n.task], namesNewJob && hasStreams(n.last()): // --detach would give its id, but drop its streams
				w.isLater[t] = true
			case namesNewJob && w.variables[n.task] == "":
				w.variables[n.task] = fmt.Sprint("job", len(w.variables)+1)
			}
		}
	}

	lines := []string{}
	var advised []*task
	for _, t := range failuresLast(p.tasks) {
		if own := w.linesOf(t); own != nil {
			lines = append(lines, own...)
			advised = append(advised, t)
		}
	}
	p.warnOfOverwrites(advised)
	return lines
}

func hasStreams(s *history.Step) bool { return s.Stdin != "" || s.Stdout != "" }

func (w commandWriter) linesOf(t *task) []string {
	s := t.last()
	switch {
	case !t.mustRun && t.awaited == nil:
		return nil
	case !t.mustRun && s.Sweep == "":
		return []string{w.attach(t.awaited, w.quote(t.awaited.ID))}
	case t.obstacle != "":
		w.explainObstacle(t)
		return nil
	case w.isLater[t]:
		w.notef("After these commands, run consort status again to get the command for %s.", title(s))
		return nil
	case s.Kind == history.Older:
		return nil
	case s.Kind == history.Download:
		return []string{"consort " + w.join(s, slices.Concat(s.Words, []string{"-d", w.shown(s.Dir)}))}
	}

	variable := w.variables[t]
	words := optionWords(t.options())
	switch {
	case variable != "":
		words = append(words, "--detach")
	case s.Sweep != "" && t.mustForce:
		words = append(words, "--again")
	case s.Sweep != "":
		words = append(words, "--replace")
	}
	if strings.HasPrefix(s.Words[0], "-") {
		words = append(words, "--")
	}

	if t.buildsAll {
		words = append(words, buildingAll(s)...)
	} else {
		words = append(words, s.Words...)
	}

	command := "consort run " + w.join(s, words) + shellword.Redirections(s.Stdin, s.Stdout, w.quote)
	line := w.line(w.shown(s.Dir), variable, command)
	if variable == "" {
		return []string{line}
	}
	return []string{line, w.attach(s, `"$`+variable+`"`)}
}

// explainObstacle says why a task has no command, unless a row or another warning has said that.
func (p *Project) explainObstacle(t *task) {
	if t.obstacle != t.reason && !p.isExplained[t.obstacle] {
		p.notef("No command can be suggested for %s, because %s.", title(t.last()), t.obstacle)
	}
	p.isExplained[t.obstacle] = true
}

// attach returns the command that delivers the files of a job. It works in any directory, unless it names a file.
func (w commandWriter) attach(s *history.Step, quotedJob string) string {
	command := "consort run --attach " + quotedJob
	dir := "."
	for _, o := range s.Options {
		if o.Name == "server" || o.Name == "token-file" {
			command += " --" + o.Name + " " + w.quote(o.Value)
			dir = w.shown(s.Dir)
		}
	}
	if s.Stdout != "" {
		command += shellword.Redirections("", s.Stdout, w.quote)
		dir = w.shown(s.Dir)
	}
	return w.line(dir, "", command)
}

func optionWords(options []history.Option) (words []string) {
	for _, o := range options {
		switch {
		case !o.IsSwitch:
			words = append(words, "--"+o.Name, o.Value)
		case o.Value == "true":
			words = append(words, "--"+o.Name)
		default:
			words = append(words, "--"+o.Name+"="+o.Value)
		}
	}
	return words
}

func (w commandWriter) join(s *history.Step, words []string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = w.withNewestJob(s, word)
	}
	return strings.Join(quoted, " ")
}

// withNewestJob quotes a word. A reference to a job that was repeated since, or will be, names the new job.
func (w commandWriter) withNewestJob(s *history.Step, word string) string {
	for job := range s.References {
		before, after, isNamed := strings.Cut(word, ":"+job+"/")
		source := w.followed(s, job)
		switch {
		case !isNamed || source == nil:
		case w.variables[source] != "":
			return w.around(before+":", w.variables[source], "/"+after)
		case source.awaited != nil:
			return w.quote(before + ":" + source.awaited.ID + "/" + after)
		case source.done != nil:
			return w.quote(before + ":" + source.done.ID + "/" + after)
		}
	}
	return w.quote(word)
}
