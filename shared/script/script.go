// Package script has what clients, coordinators and agents share about the scripts of "consort run".
//
// A script is a definition with the table [script]. Its digest covers the command with its arguments, the packages, and
// a Folder. What varies in a sweep are parameters and inputs, which Request covers. The owner signs both.
package script

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/ids"
	"consort/shared/siteapi"
)

// File is a file or a folder that a script finds.
type File struct {
	filelist.Entry
	Executable bool
}

// Folder is the working directory of a script, the oldest file first, because programs like make compare times.
type Folder []File

// Text returns the content of definition.FolderFile. Each line is "SHA256 SIZE MODE PATH", or "- 0 755 PATH/".
func (folder Folder) Text() []byte {
	var text bytes.Buffer
	for _, f := range folder {
		text.WriteString(f.line())
		text.WriteByte('\n')
	}
	return text.Bytes()
}

func (f File) line() string {
	mode := "644"
	if f.Executable || filelist.IsFolder(f.Path) {
		mode = "755"
	}
	return cmp.Or(f.SHA256, "-") + " " + strconv.FormatInt(f.Size, 10) + " " + mode + " " + f.Path
}

// List returns the entries by their paths. It fails if they cannot exist together.
func (folder Folder) List() (filelist.List, error) {
	entries := make([]filelist.Entry, len(folder))
	for i, f := range folder {
		entries[i] = f.Entry
	}
	return filelist.New(entries)
}

// Contents returns one entry for each content that must be stored. That leaves out empty files.
func (folder Folder) Contents() (all []filelist.Entry) {
	seen := make(map[string]bool, len(folder))
	for _, f := range folder {
		if f.Size > 0 && !seen[f.SHA256] {
			all, seen[f.SHA256] = append(all, f.Entry), true
		}
	}
	return all
}

// FolderMemory returns about how many bytes are needed to read and parse a text of that size.
func FolderMemory(textSize int64) int { return 2 * int(filelist.Memory(textSize)) }

// maxEntries limits the files and directories of a Folder.
const maxEntries = 2 * filelist.MaxFiles

// ParseFolder reads what Text or Seal has written.
func ParseFolder(text []byte) (folder Folder, err error) {
	_, text = cutSalt(text)
	const shortestFileLine = 73
	folder = slices.Grow(folder, min(len(text)/shortestFileLine, bytes.Count(text, []byte("\n")), maxEntries))
	for line := range strings.Lines(string(text)) {
		f, ok := parseLine(strings.SplitN(strings.TrimSuffix(line, "\n"), " ", 4))
		if !ok {
			return nil, fmt.Errorf("line %d of %s is malformed", len(folder)+1, definition.FolderFile)
		}
		if folder = append(folder, f); len(folder) > maxEntries {
			return nil, filelist.ErrTooMany
		}
	}
	_, err = folder.List()
	return folder, err
}

func parseLine(words []string) (f File, ok bool) {
	if len(words) != 4 || strings.HasPrefix(words[3]+"/", definition.ReservedDir+"/") {
		return f, false
	}
	if f.Path = words[3]; filelist.IsFolder(f.Path) {
		return f, true
	}
	size, err := strconv.ParseUint(words[1], 10, 45)
	f.SHA256, f.Size, f.Executable = words[0], int64(size), words[2] == "755"
	return f, err == nil && ids.ValidSHA256(f.SHA256) && (size == 0) == (f.SHA256 == ids.EmptySHA256)
}

// FolderOf returns the folder of a script. Other codes have none.
func FolderOf(b *definition.Bundle) (Folder, error) {
	if b.Definition.Script == nil {
		return nil, nil
	}
	text, err := b.File(definition.FolderFile).Bytes()
	if err != nil {
		return nil, err
	}
	return ReadFolder(b.Definition.Script, text)
}

// Request returns the SHA-256 of all that a job of a script gets in addition to its definition. The files of a row are a
// list with their paths. Results of other jobs may not exist yet, so only their reference in the definition counts.
// In a reproduction, all files count, with their names and their order.
func Request(d *definition.Definition, parameters []siteapi.Parameter, inputs []siteapi.Input) string {
	var lines []string
	for _, p := range parameters {
		if p.Secret { // a Secret has its own signature
			p.Values = nil
		}
		lines = append(lines, fmt.Sprintf("value %x %x %t\n", p.Name, p.Values, p.Secret))
	}
	counts := map[string]int{}
	for _, in := range inputs {
		if counts[in.Name]++; d.Reproduction != nil {
			lines = append(lines, fmt.Sprintf("file %x %d %x %x %d %x\n",
				in.Name, counts[in.Name], in.FileName, in.SHA256, in.ListSize, in.URL))
		} else if declared := d.Input(in.Name); declared == nil || declared.InWorkFolder() || in.URL != "" {
			lines = append(lines, fmt.Sprintf("files %x %x %d %x\n", in.Name, in.SHA256, in.ListSize, in.URL))
		}
	}
	slices.Sort(lines)
	return filelist.Hash([]byte(strings.Join(lines, "")))
}
