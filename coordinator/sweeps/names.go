package sweeps

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/url"
	"path"
	"slices"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/prov"
	"consort/shared/study"
	"consort/shared/usertext"
)

// The name of a row identifies it when its sweep is submitted again, and is the folder of its results.

// maxRowName is the greatest length in bytes of a name that a user gives a row.
const maxRowName = 100

func rowNameProblem(name string) string {
	switch {
	case name == "":
		return "the name of the row is empty"
	case len(name) > maxRowName:
		return fmt.Sprintf("the name of a row has at most %d bytes", maxRowName)
	case strings.ContainsAny(name, `/\`) || filelist.CheckPath(name) != nil:
		return "the name of a row must be a valid directory name, without slashes or control characters"
	}
	return ""
}

// rowName joins the tags of a row. Names that look the same are the same, whichever program has saved them. A name
// that is too long ends with a hash of all of it.
func rowName(tags []string) string {
	name := norm.NFC.String(strings.Join(strings.Fields(strings.Join(tags, "_")), " "))
	if len(name) > state.MaxRowName {
		return withHash(usertext.Clip(name, state.MaxRowName-9), name)
	}
	return name
}

func withHash(tag, whole string) string {
	sum := sha256.Sum256([]byte(whole))
	return tag + "~" + hex.EncodeToString(sum[:4])
}

// namesFiles reports whether the cells of a column are files, here or at a personal site.
func namesFiles(d *definition.Definition, column string) bool {
	p := d.Parameter(column)
	return d.Input(column) != nil || d.Script != nil && p != nil && p.UCD == definition.SitePathUCD
}

// nameAfterValues prepares the tags of choices that the user has not named. typed returns a cell as the user gave it.
func (e *expansion) nameAfterValues(a *axis, typed func(row, column int) string) {
	a.isOfScript = e.definition.Script != nil
	a.fileTags = make([][]string, len(a.columns))
	for column, name := range a.columns {
		if !namesFiles(e.definition, name) {
			continue
		}
		texts, bytes := make([]string, len(a.choices)), 0
		for row := range texts {
			texts[row] = typed(row, column)
			bytes += len(texts[row])
		}
		passing := len(texts)*200 + bytes
		if !e.take(passing + len(texts)*24 + bytes) {
			return
		}
		a.fileTags[column] = fileTags(texts)
		e.meter.Release(passing)
	}
}

// tag returns the part that a choice has in the name of a row.
func (a *axis) tag(row int, keyColumns []string) string {
	if a.fileTags == nil {
		return a.choices[row].tag
	}
	onlyResources := !slices.ContainsFunc(a.columns, func(name string) bool { return !isResource(name) })
	var parts []string
	for column, it := range a.choices[row].cells.all() {
		if a.fileTags[column] != nil {
			it.Text = a.fileTags[column][row]
		}
		disguisesKey := a.isOfScript && study.HasKeys(it.Text) && !study.HasKeys(safeTag(it.Text))
		if disguisesKey || slices.Contains(keyColumns, a.columns[column]) { // names spread to labels, files and other sweeps
			parts = append(parts, withHash(study.KeyTag, it.Text))
		} else if onlyResources || !isResource(a.columns[column]) { // so that a row stays the same with more memory
			parts = append(parts, safeTag(it.Text))
		}
	}
	return strings.Join(parts, "_")
}

// safeTag makes a text fit for the name of a folder. Texts that differ stay different, unless only in blanks and "_".
func safeTag(text string) string {
	if text == "" {
		return "default"
	}
	text = norm.NFC.String(text)
	isLossy := strings.Trim(text, ".") == ""
	tag := strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) || strings.ContainsRune("._+-,=", r) {
			return r
		}
		isLossy = isLossy || r != ' ' && r != '/' && r != ':'
		return '_'
	}, text)
	if isLossy {
		return withHash(tag, text)
	}
	return tag
}

// fileTags returns the shortest tags that keep the files of a column apart: their names without the ending, else
// with it, else their paths below the folder that all are in.
func fileTags(refs []string) []string {
	paths := make([]string, len(refs))
	for i, ref := range refs {
		paths[i] = refPath(ref)
	}
	common := commonFolder(paths)
	below := func(p string) string { return strings.TrimPrefix(p, common) }
	for _, tag := range []func(string) string{
		func(p string) string { return stem(path.Base(p)) }, path.Base,
		func(p string) string { return stem(below(p)) }, below,
	} {
		if tags, areApart := tagsBy(refs, paths, func(i int) string { return tag(paths[i]) }); areApart {
			return tags
		}
	}
	// These are URLs that differ only in their query. Readers see the tags, so keys count only if nothing else differs.
	hashed := func(i int, url string) string {
		return strings.Replace(withHash(stem(path.Base(paths[i])), url), "~", "-", 1)
	}
	if tags, areApart := tagsBy(refs, paths, func(i int) string { return hashed(i, prov.PublicURL(refs[i])) }); areApart {
		return tags
	}
	tags := make([]string, len(refs))
	for i, ref := range refs {
		tags[i] = hashed(i, ref)
	}
	return tags
}

func tagsBy(refs, paths []string, tag func(i int) string) (tags []string, areApart bool) {
	owners := map[string]string{}
	for i, p := range paths {
		text := ""
		if p != "" {
			text = tag(i)
		}
		if owner, isTaken := owners[text]; isTaken && owner != refs[i] {
			return nil, false
		}
		owners[text], tags = refs[i], append(tags, text)
	}
	return tags, true
}

// refPath returns the part of a reference to a file that looks like a path.
func refPath(ref string) string {
	if file, isFile := strings.CutPrefix(ref, "@"); isFile {
		return path.Clean(file)
	}
	parsed := definition.ParseReference(ref)
	if job, _, member, ok := parsed.JobResult(); ok {
		return path.Join(job, member)
	}
	if u, err := url.Parse(parsed.Ref); err == nil && parsed.Kind == definition.FromURL {
		return path.Join(u.Host, u.Path)
	}
	return ref
}

func commonFolder(paths []string) (folder string) {
	isFirst := true
	for _, p := range paths {
		if isFirst && p != "" {
			folder, isFirst = p[:strings.LastIndexByte(p, '/')+1], false
		}
		for p != "" && !strings.HasPrefix(p, folder) {
			folder = folder[:strings.LastIndexByte(folder[:len(folder)-1], '/')+1]
		}
	}
	return folder
}

// stem returns a name without its ending, such as ".fits.gz".
func stem(name string) string { return strings.TrimSuffix(name, filelist.Ending(path.Base(name))) }
