// Package filediff shows how two sets of files differ, in the format of "diff -u". Time and memory are limited, because
// servers compare the files of users. So the difference of large files is correct, but may not be the shortest one.
package filediff

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"consort/shared/definition"
	"consort/shared/meter"
)

const (
	context   = 3         // unchanged lines around a change
	maxText   = 512 << 10 // bytes of a file whose lines are compared
	maxCells  = 4 << 20   // pairs of lines that are compared for one file
	maxOutput = 4 << 20   // bytes after which files are only named

	lineMemory = 128 // bytes
)

// Text returns the content of a file if it is text, and small enough to show it.
func Text(f definition.File) (text string, isText bool, err error) {
	if f.Size > maxText {
		return "", false, nil
	}
	data, err := f.Bytes()
	if err != nil || !utf8.Valid(data) || bytes.IndexByte(data, 0) >= 0 {
		return "", false, err
	}
	return string(data), true, nil
}

// Compare returns the differences between files, which are given by their paths. It is empty if there are none.
// hold counts the memory, and may be nil.
func Compare(before, after map[string]definition.File, hold *meter.Hold) (string, error) {
	paths := slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(after))
	slices.Sort(paths)

	var out strings.Builder
	need := hold.Peak()
	for _, path := range slices.Compact(paths) {
		if before[path].SHA256 == after[path].SHA256 {
			continue
		}
		a, isTextA, errA := Text(before[path])
		b, isTextB, errB := Text(after[path])
		nameA, nameB := nameIf(before[path].SHA256 != "", "old/"+path), nameIf(after[path].SHA256 != "", "new/"+path)
		switch {
		case errA != nil || errB != nil:
			return "", errors.Join(errA, errB)
		case !isTextA || !isTextB || out.Len() > maxOutput:
			fmt.Fprintf(&out, "Files %s and %s differ\n", nameA, nameB)
		default:
			linesA, linesB := strings.Count(a, "\n")+2, strings.Count(b, "\n")+2
			cells := int(min(int64(linesA)*int64(linesB), maxCells))
			if err := need(3*(out.Len()+len(a)+len(b)) + lineMemory*(linesA+linesB) + 2*cells); err != nil {
				return "", err
			}
			fmt.Fprintf(&out, "--- %s\n+++ %s\n", nameA, nameB)
			writeHunks(&out, edits(slices.Collect(strings.Lines(a)), slices.Collect(strings.Lines(b))))
		}
	}
	return out.String(), nil
}

func nameIf(exists bool, name string) string {
	if !exists {
		return "/dev/null"
	}
	return name
}

// edit is a line of one file, or of both.
type edit struct {
	mark byte // ' ', '-' or '+'
	text string
	a, b int // how many lines of each file come before it
}

// edits returns the lines of both files. The last element is no line, but has their numbers of lines.
func edits(a, b []string) []edit {
	start, endA, endB := 0, len(a), len(b)
	for start < min(endA, endB) && a[start] == b[start] {
		start++
	}
	for start < min(endA, endB) && a[endA-1] == b[endB-1] {
		endA, endB = endA-1, endB-1
	}
	common := commonLines(a[start:endA], b[start:endB])

	var all []edit
	for i, j := 0, 0; i < len(a) || j < len(b); {
		switch {
		case i >= endA && j >= endB, i < endA && j < endB && a[i] == b[j]:
			all = append(all, edit{' ', a[i], i, j})
			i, j = i+1, j+1
		case j == endB, i < endA && common(i+1-start, j-start) >= common(i-start, j+1-start):
			all = append(all, edit{'-', a[i], i, j})
			i++
		default:
			all = append(all, edit{'+', b[j], i, j})
			j++
		}
	}
	return append(all, edit{a: len(a), b: len(b)})
}

// commonLines returns a function for the length of the longest common subsequence of a[i:] and b[j:]. For too many
// lines, the function always returns 0.
func commonLines(a, b []string) func(i, j int) uint16 {
	width := len(b) + 1
	if len(a)+1 > maxCells/width {
		return func(int, int) uint16 { return 0 }
	}
	table := make([]uint16, (len(a)+1)*width)
	at := func(i, j int) uint16 { return table[i*width+j] }
	for i := range slices.Backward(a) {
		for j := range slices.Backward(b) {
			if a[i] == b[j] {
				table[i*width+j] = at(i+1, j+1) + 1
			} else {
				table[i*width+j] = max(at(i+1, j), at(i, j+1))
			}
		}
	}
	return at
}

// writeHunks writes the changes with their context.
func writeHunks(out *strings.Builder, all []edit) {
	lines := len(all) - 1
	for i := 0; i < lines; i++ {
		if all[i].mark == ' ' {
			continue
		}
		from := max(0, i-context)
		for next := i; next < min(lines, i+2*context+2); next++ {
			if all[next].mark != ' ' {
				i = next
			}
		}
		to := min(lines, i+context+1)

		fmt.Fprintf(out, "@@ -%s +%s @@\n", span(all[from].a, all[to].a), span(all[from].b, all[to].b))
		for _, e := range all[from:to] {
			out.WriteString(string(e.mark) + e.text)
			if !strings.HasSuffix(e.text, "\n") {
				out.WriteString("\n\\ No newline at end of file\n")
			}
		}
	}
}

// span returns first line and length. An empty span names the line before it.
func span(from, to int) string { return fmt.Sprintf("%d,%d", min(from+1, to), to-from) }
