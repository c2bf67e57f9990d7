package definition

import (
	"bytes"
	"fmt"
	"path"
	"slices"
	"strings"

	"consort/shared/usertext"
)

// IsProgram reports whether a file of a definition can be executed: it begins with "#!", or it is compiled. The content
// decides, because uploads and the digest have no permissions.
func IsProgram(data []byte) bool {
	return bytes.HasPrefix(data, []byte("#!")) || bytes.HasPrefix(data, []byte("\x7fELF"))
}

// firstLineProblem returns why a script has no interpreter.
func firstLineProblem(script []byte) string {
	if mark := usertext.Mark(script); mark != "" {
		return fmt.Sprintf(`begins with an invisible %s byte-order mark (BOM) before "#!"; save it as UTF-8 `+
			"without a BOM", mark)
	}
	return `must begin with "#!" and an absolute path, such as "#!/bin/sh"`
}

// shells take a carriage return for a part of the last word of a line.
var shells = []string{"sh", "ash", "bash", "dash", "ksh", "zsh", "csh", "tcsh"}

// isShellScript reports whether a shell reads a file, as far as its name, its first line or run.command show that.
func (d *Definition) isShellScript(name string, data []byte) bool {
	words := append(interpreter(data), strings.TrimPrefix(path.Ext(name), "."))
	if name == d.Run.Script && len(d.Run.Command) > 0 {
		words = append(words, d.Run.Command[0].List...)
	}
	return slices.ContainsFunc(strings.Fields(strings.Join(words, " ")), func(word string) bool {
		return slices.Contains(shells, path.Base(word))
	})
}

// checkLineEnds names the scripts that have Windows line ends. It is an error only from format 2, and only for a shell
// script whose first line has one: a single carriage return can be meant, and a packed archive can follow the script.
func (l *lint) checkLineEnds(d *Definition, files map[string]File) error {
	for i, name := range d.Files {
		line, data, err := files[name].firstCRLF()
		if err != nil {
			return err
		}
		if usertext.Mark(data) != "" && strings.HasPrefix(usertext.Decode(data[:min(len(data), 8)]), "#!") {
			l.warnings = append(l.warnings, fmt.Sprintf("files: %q %s", name, firstLineProblem(data)))
		}
		if line == 0 {
			continue
		}
		text := fmt.Sprintf("%q has Windows line endings (CRLF) from line %d", name, line)
		const advice = "; save it with Unix line endings (LF), for example with dos2unix"

		switch isShell := d.isShellScript(name, data); {
		case isShell && line == 1 && d.Format >= 2:
			l.add(l.fileKey(i), "%s, which a shell cannot read%s", text, advice)
		case isShell:
			l.warnings = append(l.warnings, "files: "+text+", which a shell cannot read"+advice)
		case line == 1 && interpreter(data) != nil && name != d.Run.Script:
			l.warnings = append(l.warnings, "files: "+text+", so it cannot be executed"+advice)
		}
	}
	return nil
}
