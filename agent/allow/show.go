package allow

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"unicode"
	"unicode/utf8"

	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/filediff"
	"consort/shared/packages"
)

// Show prints a definition: what it asks for, its text files, and the SHA-256 of the other files. Unless all is set,
// long tables of data are among the others.
func Show(out io.Writer, b *definition.Bundle, all bool) error {
	d, w := b.Definition, bufio.NewWriter(out)
	show := func(text []byte) {
		for _, r := range string(text) {
			w.WriteRune(printable(r))
		}
	}
	show(fmt.Appendf(nil, "%s %s: %s\ndigest %s\n\n", d.Name, d.Version, d.Title, b.Digest))
	var hidden []string
	var tables []definition.File
	for _, f := range b.Files {
		if d.Lock != nil && f.Path == packages.LockFile && isPlainLock(b) {
			continue
		}
		data, err := f.Bytes()
		if err != nil {
			return err
		}
		if !all && isText(data) && looksLikeTable(d, f.Path, data) {
			tables = append(tables, f)
			continue
		}
		show(fmt.Appendf(nil, "----- %s (%d bytes)\n", f.Path, f.Size))
		if isText(data) {
			show(bytes.TrimRight(data, "\n"))
			w.WriteString("\n\n")
		} else {
			fmt.Fprintf(w, "not text; SHA-256 %s\n\n", f.SHA256)
			hidden = append(hidden, f.Path)
		}
	}

	show([]byte(describeTables(tables)))
	showPackages(w, d.Lock)
	w.WriteString("This code would run here with the permissions of the agent's account. It asks for:\n")
	for _, line := range requests(d, hidden) {
		show(fmt.Appendf(nil, "  - %s\n", line))
	}
	return w.Flush()
}

// ShowChanges prints how a definition differs from a version that the site allows. all is as for Show.
func ShowChanges(out io.Writer, allowed, next *definition.Bundle, all bool) error {
	before, after := allowed.ByPath(), next.ByPath()
	if next.Definition.Lock != nil && isPlainLock(next) {
		delete(before, packages.LockFile)
		delete(after, packages.LockFile)
	}
	tables, err := tablesOf(next)
	if err != nil {
		return err
	}
	tables = slices.DeleteFunc(tables, func(f definition.File) bool { return all || before[f.Path].SHA256 == f.SHA256 })
	for _, f := range tables {
		delete(before, f.Path)
		delete(after, f.Path)
	}

	diff, err := filediff.Compare(before, after, nil)
	if err != nil {
		return err
	}
	diff += describeTables(tables)
	if changes := packages.Changes(allowed.Definition.Lock, next.Definition.Lock); changes != nil {
		diff += "Packages:\n" + strings.Join(changes, "\n") + "\n"
	} else if next.Definition.Lock != nil {
		diff += "The packages have not changed.\n"
	}
	_, err = fmt.Fprintf(out, "\nWhat has changed since version %s, which this site allows:\n\n%s",
		allowed.Definition.Version, strings.Map(printable, diff))
	return err
}

// printable replaces characters that could hide a part of a file on a terminal, such as escape sequences and marks for
// the direction of text.
func printable(r rune) rune {
	if r == '\n' || r == '\t' || unicode.IsPrint(r) {
		return r
	}
	return unicode.ReplacementChar
}

func isText(data []byte) bool { return utf8.Valid(data) && bytes.IndexByte(data, 0) < 0 }

// requests lists what a definition asks for, and what deserves a second look. hidden are the files that are no text.
func requests(d *definition.Definition, hidden []string) []string {
	all := []string{
		fmt.Sprintf("a time limit of %v by default, at most %v", d.Duration.Default, d.Duration.Max),
		describeResources(d.Limits),
	}
	for _, path := range hidden { // a shell also runs a script with a NUL byte
		all = append(all, fmt.Sprintf("the file %s, which is not shown above; it may be a program, so inspect it "+
			"first (--files DIR saves it)",
			path))
	}
	if d.Lock != nil {
		for _, e := range d.Lock.Environments {
			all = append(all, "programs that are not shown above, for "+e.Summary())
		}
		if names := d.Lock.Archives(); names != nil {
			all = append(all, "a build from source during the installation, which runs the build scripts of: "+
				strings.Join(names, ", "))
		}
	}
	for _, s := range d.Software {
		line := fmt.Sprintf("the software %s %s", s.Name, s.Version)
		if len(s.Report) > 0 {
			line += "; to find the version, it runs: " + strings.Join(s.Report, " ")
		}
		all = append(all, line)
	}

	if d.Run.Launcher != "" {
		all = append(all, "to be started by "+d.Run.Launcher+", with one process for each task")
	}
	for _, in := range d.Inputs {
		for _, source := range in.From {
			if source == definition.FromURL {
				all = append(all, fmt.Sprintf("the input %s, which the site downloads from a URL that the user "+
					"chooses; fetch.urls in your policy restricts these URLs", in.Name))
			}
			if source == definition.FromID && in.AsText {
				all = append(all, fmt.Sprintf("the input %s, which can be any text; check that the code does not "+
					"run it as a command",
					in.Name))
			} else if source == definition.FromID {
				all = append(all, fmt.Sprintf("the input %s, which the site gets from %s; fetch.urls or a [[data]] "+
					"table in your policy must have that URL", in.Name, in.URL))
			}
		}
	}
	for _, p := range d.Parameters {
		if p.Type == definition.String && len(p.Options) == 0 && p.Pattern == "" && !p.Secret {
			all = append(all, fmt.Sprintf("the parameter %s, which can be any text; check that the code does not "+
				"run it as a command",
				p.Name))
		}
	}
	return all
}

func describeResources(l definition.Limits) string {
	cores, memory := fmt.Sprintf("up to %d cores", l.Cores.Max*max(1, l.Tasks.Max)), fmt.Sprint(l.Memory.Max, " of memory")
	if l.OpenCores {
		cores = fmt.Sprintf("%d cores (users can ask for more; max_cores limits them)", l.Cores.Default*max(1, l.Tasks.Max))
	}
	if l.OpenMemory {
		memory = fmt.Sprint(l.Memory.Default, " of memory (users can ask for more; max_memory limits them)")
	}
	text := cores + " and " + memory
	if l.Nodes.Max > 1 {
		text += fmt.Sprintf(" on each of up to %d nodes", l.Nodes.Max)
	}
	if l.GPUs.Max > 0 {
		text += fmt.Sprintf(", up to %d GPUs for each task", l.GPUs.Max)
	}
	if l.Network {
		text += ", and access to the network"
	}
	return text
}

// isPlainLock reports whether showPackages shows all of a lock. A code could run the comments of an edited one.
func isPlainLock(b *definition.Bundle) bool {
	return bytes.Equal(b.File(packages.LockFile).Data, b.Definition.Lock.Text())
}

func showPackages(w io.Writer, lock *packages.Lock) {
	if lock == nil {
		return
	}
	for _, e := range lock.Environments {
		fmt.Fprintf(w, "----- packages for %s\n", e.Platform)
		table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
		for _, p := range e.ByName() {
			fmt.Fprintf(table, "%s\t%s\t%s\t%s\n", p.Name, p.Kind, config.Size(p.Size).Decimal(), p.Label())
		}
		_ = table.Flush() // w keeps its error
	}
	fmt.Fprintf(w, "%s\n\n", packages.Unverified)
}
