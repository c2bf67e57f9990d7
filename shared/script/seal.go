package script

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/ids"
	"consort/shared/userkey"
)

// The digest of a sealed script covers one salted hash for each entry of its Folder. A crate can therefore prove some
// entries, and show only the hashes of the others. See DESIGN.md.

// saltPrefix begins the first line of a sealed script's definition.FolderFile.
const saltPrefix = "salt "

// PublicFile takes the place of the private files of a sealed script in a crate. Disclose writes it.
const PublicFile = "folder.public"

var errSeal = errors.New("the list of its files does not match script.seal")

// Seal returns the sealed form of a script. The same key and script always give the same digest.
func Seal(plain *definition.Bundle, key *userkey.Key) (*definition.Bundle, error) {
	folder, err := FolderOf(plain)
	if err != nil {
		return nil, err
	}

	salt := key.Salt(plain.Digest)
	contents := plain.Contents()
	contents[definition.FolderFile] = slices.Concat([]byte(saltPrefix+salt+"\n"), contents[definition.FolderFile])
	private, _ := definition.SplitPrivate(slices.Collect(maps.Values(definition.NewFiles(contents))))

	sealed := *plain.Definition.Script
	sealed.Seal = &definition.Seal{
		Files:   definition.Digest(private),
		Entries: hashOfLines(folder.saltedLines(salt, sealed.Directory)),
	}

	var doc map[string]any
	if err := toml.Unmarshal(contents[definition.MainFile], &doc); err != nil {
		return nil, err
	}
	delete(doc, "files")
	doc["script"] = sealed

	contents[definition.MainFile], err = toml.Marshal(doc)
	if err != nil {
		return nil, err
	}
	return definition.FromFiles(contents)
}

// cutSalt splits the text of a definition.FolderFile. The salt is empty unless the script is sealed.
func cutSalt(text []byte) (salt string, entries []byte) {
	rest, hasSalt := bytes.CutPrefix(text, []byte(saltPrefix))
	if !hasSalt {
		return "", text
	}
	line, entries, _ := bytes.Cut(rest, []byte("\n"))
	return string(line), entries
}

// notIndexed is the position of an entry that the Index lacks.
const notIndexed = -1

// saltedLines returns "SALT POSITION SHA256 SIZE MODE PATH" for each entry. The position in the Index lets a reader find
// the entry among the reads that a site has signed. The salt of one entry says nothing about the others.
func (folder Folder) saltedLines(salt, directory string) []string {
	index := folder.Index(directory)
	salter := hmac.New(sha256.New, []byte(salt))

	lines := make([]string, len(folder))
	for i, f := range folder {
		position, isIndexed := slices.BinarySearch(index, strings.TrimSuffix(f.Path, "/"))
		if !isIndexed {
			position = notIndexed
		}

		salter.Reset()
		salter.Write([]byte(f.Path))
		lines[i] = hex.EncodeToString(salter.Sum(nil)[:16]) + " " + strconv.Itoa(position) + " " + f.line()
	}
	return lines
}

// hashOfLines returns definition.Seal.Entries. Each line can be given as its hash.
func hashOfLines(lines []string) string {
	sum := sha256.New()
	for _, line := range lines {
		if !ids.ValidSHA256(line) {
			line = filelist.Hash([]byte(line))
		}
		fmt.Fprintln(sum, line)
	}
	return fmt.Sprintf("%x", sum.Sum(nil))
}

// ReadFolder is ParseFolder for the text that belongs to a script. It also checks the seal, so that a crate cannot prove
// other files than the job has received.
func ReadFolder(s *definition.Script, text []byte) (Folder, error) {
	folder, err := ParseFolder(text)
	if err != nil || s.Seal == nil {
		return folder, err
	}

	salt, _ := cutSalt(text)
	if hashOfLines(folder.saltedLines(salt, s.Directory)) != s.Seal.Entries {
		return nil, errSeal
	}
	return folder, nil
}

// Disclose returns the content of PublicFile: the salted lines of some entries, and the hashes of the other lines.
// The directories for which IsFrame holds are always shown, because the definition names them.
func Disclose(sealed *definition.Bundle, isShown func(File) bool) ([]byte, error) {
	text := sealed.File(definition.FolderFile).Data
	folder, err := ParseFolder(text)
	if err != nil {
		return nil, err
	}

	salt, _ := cutSalt(text)
	directory := sealed.Definition.Script.Directory

	var public bytes.Buffer
	for i, line := range folder.saltedLines(salt, directory) {
		if !isShown(folder[i]) && !IsFrame(directory, folder[i].Path) {
			line = filelist.Hash([]byte(line))
		}
		fmt.Fprintln(&public, line)
	}
	return public.Bytes(), nil
}

// ParseDisclosed checks what Disclose has written. It returns the entries that are shown, and the paths of the Index with
// "" for the hidden ones.
func ParseDisclosed(seal *definition.Seal, text []byte) (shown Folder, indexed []string, _ error) {
	if bytes.Count(text, []byte("\n")) > maxEntries {
		return nil, nil, filelist.ErrTooMany
	}
	lines := strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' })
	if hashOfLines(lines) != seal.Entries {
		return nil, nil, errSeal
	}

	indexed = make([]string, len(lines))
	frames := 0
	for n, line := range lines {
		if ids.ValidSHA256(line) {
			continue
		}

		f, position, ok := parseSaltedLine(line)
		if !ok || position >= len(indexed) {
			return nil, nil, fmt.Errorf("line %d of %s is malformed", n+1, PublicFile)
		}

		shown = append(shown, f)
		if position == notIndexed {
			frames++
		} else {
			indexed[position] = strings.TrimSuffix(f.Path, "/")
		}
	}

	_, err := shown.List()
	return shown, indexed[:len(indexed)-frames], err
}

func parseSaltedLine(line string) (f File, position int, ok bool) {
	words := strings.SplitN(line, " ", 6)
	if len(words) < 6 {
		return File{}, 0, false
	}

	position, err := strconv.Atoi(words[1])
	f, ok = parseLine(words[2:])
	return f, position, ok && err == nil && position >= notIndexed
}
