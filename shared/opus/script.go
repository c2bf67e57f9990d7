package opus

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"consort/shared/definition"
	"consort/shared/packages"
	"consort/shared/uws"
)

// maxEmbedded is how many bytes of files an exported script contains.
const maxEmbedded = 256 << 10

// maxImported is the size of the largest script that an imported definition gets back.
const maxImported = 4 << 20

// Script returns the script that OPUS would run for a definition.
func Script(b *definition.Bundle) (string, error) { return exportScript(b, new(Report)) }

// exportScript returns a bash script that does what the definition runs. OPUS has no other files, so the script writes
// them. An imported definition gets its own script back.
func exportScript(b *definition.Bundle, report *Report) (string, error) {
	d, script := b.Definition, b.File(ScriptFile)
	if script != nil && script.Size <= maxImported && d.Opus != nil {
		for _, name := range d.Files {
			if name != ScriptFile && name != runnerFile && name != DescriptionFile {
				report.add("the file %s is left out: OPUS stores only the script", name)
			}
		}
	}
	if script != nil && script.Size <= maxImported && (d.Opus != nil || isEarlyImport(b)) {
		data, err := script.Bytes()
		return string(data), err
	}

	var out strings.Builder
	for _, name := range d.Files {
		if d.Packages != nil && name == packages.LockFile {
			continue
		}
		if err := writeFile(&out, b.File(name), report); err != nil {
			return "", err
		}
	}
	for _, in := range d.Inputs {
		if in.InWorkFolder() { // as in OPUS
			continue
		}
		if in.Multiplicity.Many() {
			report.add("input %s takes several files, and the exported script does not put its files into %s; add "+
				"that by hand", in.Name, in.File)
			continue
		}
		fmt.Fprintf(&out, "if [ -f \"$%[1]s\" ] && [ \"$%[1]s\" != %[2]s ]; then install -D -- \"$%[1]s\" %[2]s; fi\n",
			in.Name, shellQuote(in.File))
	}
	for _, c := range d.Config {
		report.add("the script does not write the configuration file %s; add that by hand", c.File)
	}
	writeCommand(&out, d)
	return out.String(), nil
}

// earlyRunners are the SHA-256 of the runners that imports wrote before there was the table [opus].
var earlyRunners = []string{
	"e5127cfc6ec730ce86503814fd7a5a80e01ff209cc36c2c7929537a774cd0f95",
	"02b314be20f39b2a1f24f4fa459acbb455c276b9728cd845b2f3aa6ae29640a2",
}

// isEarlyImport reports whether a definition without [opus] was imported, and its script still fits its names.
func isEarlyImport(b *definition.Bundle) bool {
	d, f := b.Definition, b.File(runnerFile)
	return len(d.Files) == 2 && f != nil && slices.Contains(earlyRunners, f.SHA256) &&
		!slices.ContainsFunc(d.Outputs, isRenamed)
}

// isRenamed reports whether the import may have given an output another name than its variable has.
func isRenamed(o definition.Output) bool {
	name, found := strings.CutPrefix(o.Name, "out_")
	return found && definition.IsReservedOutput(name)
}

func writeFile(out *strings.Builder, f *definition.File, report *Report) (err error) {
	var data []byte
	name, fits := f.Path, int64(out.Len())+f.Size <= maxEmbedded
	if fits {
		if data, err = f.Bytes(); err != nil {
			return err
		}
	}
	if !fits || !uws.LegalXML(string(data)) {
		report.add("the file %s is left out: it is not text, or is too large to embed in the script", name)
		return nil
	}
	if bytes.Contains(data, []byte("CONSORT_")) {
		report.add("the file %s uses CONSORT_* variables, which OPUS does not set", name)
	}
	if dir := path.Dir(name); dir != "." {
		fmt.Fprintf(out, "mkdir -p %s\n", shellQuote(dir))
	}
	fmt.Fprintf(out, "printf %%s %s >%s\n", shellQuote(string(data)), shellQuote(name))
	return nil
}

// writeCommand writes lines that collect the arguments in an array, and start the code.
func writeCommand(out *strings.Builder, d *definition.Definition) {
	for _, name := range slices.Sorted(maps.Keys(d.Run.Environment)) {
		word, _ := shellWord(d, d.Run.Environment[name])
		fmt.Fprintf(out, "export %s=%s\n", name, word)
	}
	command := d.Run.Command
	if len(command) == 0 {
		command = []definition.Element{{List: append(slices.Clone(d.Run.Interpreter), "{script}")}}
	}

	out.WriteString("_command=()\n")
	for _, e := range command {
		var words []string
		if e.When != "" {
			fmt.Fprintf(out, "[[ ${%s,,} != @([ty1]*|on|.true.) ]] || ", e.When)
		}
		for _, text := range e.List {
			word, variables := shellWord(d, text)
			words = append(words, word)
			for _, name := range variables {
				fmt.Fprintf(out, "[ -z \"$%s\" ] || ", name)
			}
		}
		fmt.Fprintf(out, "_command+=(%s)\n", strings.Join(words, " "))
	}
	out.WriteString(`"${_command[@]}"`)
	if d.Run.Stdin != "" {
		word, _ := shellWord(d, d.Run.Stdin)
		out.WriteString(" <" + word)
	}
	out.WriteString("\n")
}

// shellWord converts a text with placeholders, and returns the variables that it uses.
func shellWord(d *definition.Definition, text string) (word string, variables []string) {
	word = d.Translate(text, shellQuote, func(name string, many bool) string {
		name = cmp.Or(jobVariables[name], name)
		variables = append(variables, name)
		if many {
			return "$" + name // OPUS has blanks between the values
		}
		return `"$` + name + `"`
	})
	return word, variables
}

func shellQuote(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }
