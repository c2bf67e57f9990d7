package allow

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"consort/shared/definition"
)

// minTableLines is the length from which a table of data gets in the way of a review.
const minTableLines = 50

// sourceEndings are those of code, which is shown even if it consists mostly of numbers.
var sourceEndings = strings.Fields(`.awk .bash .c .cc .cl .cpp .csh .cu .cxx .f .f03 .f08 .f77 .f90 .f95 .for .go .gp
	.h .hpp .inc .ipynb .java .jl .js .lua .m .mk .pl .pro .py .pyx .r .rb .rs .sh .sl .sql .tcl .tcsh .xcm .zsh`)

// looksLikeTable guesses whether a text file is a long table of data. A file that the definition runs, or makes a
// configuration of, is none.
func looksLikeTable(d *definition.Definition, name string, text []byte) bool {
	isTemplate := slices.ContainsFunc(d.Config, func(c definition.ConfigFile) bool { return c.Template == name })
	isSource := definition.IsProgram(text) || slices.Contains(sourceEndings, strings.ToLower(path.Ext(name)))
	if name == definition.MainFile || isTemplate || isSource || isStarted(d, name) {
		return false
	}

	lines, rows := 0, 0
	for line := range bytes.Lines(text) {
		if len(bytes.TrimSpace(line)) == 0 {
			continue
		}
		lines++
		if isRow(string(line)) {
			rows++
		}
	}
	return lines >= minTableLines && rows*10 >= lines*8
}

// isStarted reports whether a file is the script, the program, or the first argument, which an interpreter would run.
func isStarted(d *definition.Definition, name string) bool {
	for _, e := range d.Run.Command[:min(2, len(d.Run.Command))] {
		if len(e.List) > 0 && path.Clean(e.List[0]) == name {
			return true
		}
	}
	return name == d.Run.Script
}

// isRow reports whether at least half of the fields of a line are numbers.
func isRow(line string) bool {
	fields := strings.FieldsFunc(line, func(r rune) bool { return unicode.IsSpace(r) || r == ',' })
	numbers := 0
	for _, field := range fields {
		exponentAsInC := strings.ReplaceAll(strings.ToLower(field), "d", "e") // Fortran writes 1.0D+03
		if _, err := strconv.ParseFloat(exponentAsInC, 64); err == nil {
			numbers++
		}
	}
	return numbers > 0 && numbers*2 >= len(fields)
}

// tablesOf returns the text files of a definition that look like tables of data.
func tablesOf(b *definition.Bundle) (tables []definition.File, _ error) {
	for _, f := range b.Files {
		data, err := f.Bytes()
		if err != nil {
			return nil, err
		}
		if isText(data) && looksLikeTable(b.Definition, f.Path, data) {
			tables = append(tables, f)
		}
	}
	return tables, nil
}

// describeTables lists the tables that are left out, and says that this is a guess.
func describeTables(tables []definition.File) string {
	if len(tables) == 0 {
		return ""
	}
	text := "----- not shown, because they look like tables of data\n"
	for _, f := range tables {
		text += fmt.Sprintf("%s (%d bytes), SHA-256 %s\n", f.Path, f.Size, f.SHA256)
	}
	return text + "That is a guess from their many numbers, and the code could still run them. To read them, " +
		"add --all or --files DIR.\n\n"
}

// Save writes the files of a definition into a new directory. None of them can be executed.
func Save(dir string, b *definition.Bundle) error {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return fmt.Errorf("create a new directory for the files: %w", err)
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()

	for _, f := range b.Files {
		if err := root.MkdirAll(path.Dir(f.Path), 0o700); err != nil {
			return err
		}
		file, err := root.OpenFile(f.Path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return err
		}
		if err := errors.Join(f.CopyTo(file), file.Close()); err != nil {
			return err
		}
	}
	return nil
}
