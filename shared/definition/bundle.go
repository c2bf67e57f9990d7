package definition

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"consort/shared/config"
	"consort/shared/packages"
)

// Limits of the files of one definition.
const (
	MaxFileSize  = 64 << 20  // bytes of one file
	MaxTotalSize = 256 << 20 // bytes of all files together
)

// Bundle is a definition with all its files.
type Bundle struct {
	Definition *Definition
	Files      []File // sorted by path, including MainFile
	Digest     string // SHA-256 in lower-case hexadecimal, see Digest
	// Warnings tell the author what is left out, or may not work as meant. Definition.Warnings has those about sites.
	Warnings []string
	// Signature is that of Definition.Key for userkey.OfCode, while the bundle is published.
	Signature string
}

// File returns the file at path, or nil.
func (b *Bundle) File(path string) *File {
	for i := range b.Files {
		if b.Files[i].Path == path {
			return &b.Files[i]
		}
	}
	return nil
}

// Contents returns the files by their paths. They must be in memory, as after Load and FromFiles.
func (b *Bundle) Contents() map[string][]byte {
	contents := map[string][]byte{}
	for _, f := range b.Files {
		contents[f.Path] = f.Data
	}
	return contents
}

// ListedFiles returns the paths that the MainFile among files lists, also if it has other problems. Folders and
// patterns choose from files. ok is false if the text cannot be decoded.
func ListedFiles(files map[string]File) (paths []string, ok bool) {
	text, err := files[MainFile].start(config.MaxFile + 1)
	if err != nil {
		return nil, false
	}
	d, _, err := parse(MainFile, text, pathList(sortedKeys(files)), true)
	if err != nil {
		return nil, false
	}
	return d.Files[:min(len(d.Files), MaxFiles)], true
}

// Digest returns the digest of a definition, the hash of all its files. Users can compute it themselves with
// `sha256sum FILES | LC_ALL=C sort | sha256sum`. A sealed script has its private files in its Seal instead.
func Digest(files []File) string {
	lines := make([]string, len(files))
	for i, f := range files {
		lines[i] = f.SHA256 + "  " + f.Path + "\n"
	}
	slices.Sort(lines)
	sum := sha256.Sum256([]byte(strings.Join(lines, "")))
	return hex.EncodeToString(sum[:])
}

// Load reads and validates the definition in the folder dir of fsys, with all files that it lists. It refuses symbolic
// links. Problems of the definition are returned as config.Errors.
func Load(fsys fs.FS, dir string) (*Bundle, error) { return loadFolder(fsys, dir, true) }

// LoadLeniently is Load for the folders of a coordinator, which an upgrade must not stop: see Definition.Ignored.
func LoadLeniently(fsys fs.FS, dir string) (*Bundle, error) { return loadFolder(fsys, dir, false) }

func loadFolder(fsys fs.FS, dir string, strict bool) (*Bundle, error) {
	main := path.Join(dir, MainFile)
	text, err := readFile(fsys, dir, MainFile, config.MaxFile)
	if err != nil {
		return nil, fmt.Errorf("read definition: %w", err)
	}
	folder, err := fs.Sub(fsys, dir)
	if err != nil {
		return nil, fmt.Errorf("read definition: %w", err)
	}
	d, l, err := parse(main, text, fileFolder{folder}, strict)
	if err != nil {
		return nil, err
	}

	if strict {
		l.errs = append(l.errs, d.Ignored...)
	}

	contents := map[string][]byte{MainFile: text}
	total := len(text)
	for i, name := range d.Files {
		if pathProblem(name) != "" || i >= MaxFiles {
			continue // checkFiles has reported it
		}
		data, err := readFile(fsys, dir, name, MaxFileSize)
		if errors.Is(err, fs.ErrNotExist) {
			l.add(l.fileKey(i), "%q does not exist in the definition's directory", name)
			continue
		}
		if err != nil {
			l.add(l.fileKey(i), "%v", err)
			continue
		}
		if total += len(data); total > MaxTotalSize {
			l.add("files", "are larger than %s in total", config.Size(MaxTotalSize))
			break
		}
		contents[name] = data
	}
	return l.newBundle(d, NewFiles(contents))
}

// FromFiles does the same as Load with files in memory. contents must have MainFile and exactly the files that it
// lists.
func FromFiles(contents map[string][]byte) (*Bundle, error) { return FromSources(NewFiles(contents)) }

// FromSources is FromFiles for files that need not be in memory. Only MainFile and the templates are loaded. An error
// of a Source is returned as it is.
func FromSources(files map[string]File) (*Bundle, error) {
	return fromFiles(maps.Clone(files), false, false)
}

// FromUnpublished is FromSources for a definition that is not published yet.
func FromUnpublished(files map[string]File) (*Bundle, error) {
	return fromFiles(maps.Clone(files), false, true)
}

// Memory returns at least how many bytes are needed to check, show or edit the files of a definition. Only MainFile,
// the lock, the templates and the text of a page are in memory.
func Memory(files map[string]File) int {
	const most = 16 << 20
	var size int64
	for _, f := range files {
		size += f.Size
	}
	return ParseMemory(files) + int(min(size, most))
}

// ParseMemory is the part of Memory that is needed to parse MainFile and the lock.
func ParseMemory(files map[string]File) int {
	const perByte, perByteOfLock = 48, 128 // three bytes of a lock can be a whole packages.Package
	return int(perByte*min(files[MainFile].Size, config.MaxFile) +
		perByteOfLock*min(files[packages.LockFile].Size, config.MaxFile))
}

// FromFolder is FromUnpublished for all files of a folder: those that the definition does not list are not part of it.
func FromFolder(files map[string]File) (*Bundle, error) {
	return fromFiles(maps.Clone(files), true, true)
}

func fromFiles(files map[string]File, deleteOthers, isNew bool) (*Bundle, error) {
	if _, ok := files[MainFile]; !ok {
		return nil, config.Errors{{File: MainFile, Problem: "is missing"}}
	}
	text, err := load(files, MainFile, config.MaxFile)
	if err != nil {
		return nil, err
	}
	d, l, err := parse(MainFile, text, pathList(sortedKeys(files)), isNew)
	if err != nil {
		return nil, err
	}

	var total int64
	for i, name := range d.Files {
		f, ok := files[name]
		if !ok {
			l.add(l.fileKey(i), "%q is missing", clip(name))
		}
		if f.Size > MaxFileSize {
			l.add(l.fileKey(i), "is larger than %s", config.Size(MaxFileSize))
		}
		total += f.Size
	}

	if total > MaxTotalSize {
		l.add("files", "are larger than %s in total", config.Size(MaxTotalSize))
	}

	for _, name := range sortedKeys(files) {
		switch {
		case name == MainFile || slices.Contains(d.Files, name):
		case deleteOthers:
			delete(files, name)
		default:
			l.add("files", "does not list %q, which was uploaded with the definition", clip(name))
		}
	}
	return l.newBundle(d, files)
}

// load puts a file into memory and returns it. Of a file over the limit, it returns only enough to show that.
func load(files map[string]File, name string, limit int) ([]byte, error) {
	f := files[name]
	data, err := f.start(limit + 1)
	if err == nil && len(data) <= limit {
		f.Data, f.Source = data, nil
		files[name] = f
	}
	return data, err
}

// newBundle checks the templates and the script. It returns the bundle, or all problems of the definition.
func (l *lint) newBundle(d *Definition, files map[string]File) (*Bundle, error) {
	for i, c := range d.Config {
		if _, ok := files[c.Template]; !ok {
			continue
		}
		text, err := load(files, c.Template, max(0, maxTemplates-l.templates))
		if err != nil {
			return nil, err
		}
		l.checkTemplate(fmt.Sprintf("config[%d].template", i), d, c, text)
	}
	if script, ok := files[d.Run.Script]; ok && d.Run.Script != "" {
		start, err := script.start(maxFirstLine)
		if err != nil {
			return nil, err
		}
		d.Run.Interpreter = interpreter(start)
		if d.Run.Interpreter == nil && len(d.Run.Command) == 0 {
			l.add("run.script", "%s %s", d.Run.Script, firstLineProblem(start))
		}
	}
	for i, in := range d.Inputs {
		if example, ok := files[in.Example]; ok {
			if err := l.checkExampleFile(fmt.Sprintf("input[%d].example", i), &in, example); err != nil {
				return nil, err
			}
		}
	}
	if err := errors.Join(l.checkLineEnds(d, files), l.readLock(d, files)); err != nil {
		return nil, err
	}
	if err := l.errs.Err(); err != nil {
		return nil, err
	}

	b := &Bundle{Definition: d, Warnings: slices.Concat(
		l.warnings, leftOutWarnings(d, l.leftOut), desktopFileWarnings(d), d.formatWarnings())}
	for _, name := range sortedKeys(files) {
		f := files[name]
		f.Path = name
		b.Files = append(b.Files, f)
	}

	digest, err := l.digestOf(b)
	if err != nil {
		return nil, err
	}
	b.Digest = digest
	return b, nil
}

// maxFirstLine is how many bytes of a "#!" line the Linux kernel reads.
const maxFirstLine = 256

// interpreter returns the program in the "#!" line of a script, and its argument if there is one. It reads the line as
// the Linux kernel does.
func interpreter(script []byte) []string {
	line, _, _ := bytes.Cut(script[:min(len(script), maxFirstLine)], []byte("\n"))
	rest, ok := strings.CutPrefix(strings.TrimRight(string(line), " \t\r"), "#!")
	program, argument, _ := strings.Cut(strings.Trim(rest, " \t"), " ")
	if !ok || !path.IsAbs(program) || strings.ContainsRune(rest, 0) {
		return nil
	}
	if argument = strings.Trim(argument, " \t"); argument == "" {
		return []string{program}
	}
	return []string{program, argument}
}

// readFile reads the file name in dir, without following links. It returns an error if the file is larger than maxSize.
func readFile(fsys fs.FS, dir, name string, maxSize int64) ([]byte, error) {
	if err := checkRegular(fsys, dir, name); err != nil {
		return nil, err
	}
	f, err := fsys.Open(path.Join(dir, name))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, maxSize+1))
	if err != nil {
		return nil, err
	}
	if int64(len(data)) > maxSize {
		return nil, fmt.Errorf("%s is larger than %s", name, config.Size(maxSize))
	}
	return data, nil
}

// checkRegular returns an error unless name is a regular file in dir and no part of its path is a link.
func checkRegular(fsys fs.FS, dir, name string) error {
	at := dir
	elements := strings.Split(name, "/")
	for i, element := range elements {
		at = path.Join(at, element)
		info, err := fs.Lstat(fsys, at)
		if err != nil {
			return err
		}
		last := i == len(elements)-1
		if last && !info.Mode().IsRegular() || !last && !info.IsDir() {
			return fmt.Errorf("%s is not a regular file in the definition's directory; symbolic links are not followed", name)
		}
	}
	return nil
}
