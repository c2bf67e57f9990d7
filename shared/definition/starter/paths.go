package starter

import (
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"consort/shared/definition"
	"consort/shared/lazyregexp"
)

// use is what a script does with the file that an argument names.
type use int

const (
	noFile use = iota
	read
	written
)

const (
	writeMode    = `(mode\s*=\s*)?["'][wax][bt+]*["']`
	relativePath = `^(\.|(\./)?([^/.~][^/]*/?)*)$`
)

var (
	writingType = lazyregexp.New(`FileType\((.*,)?\s*` + writeMode)
	pathType    = lazyregexp.New(`(?i)path|file|dir|^open$`)
	outputName  = lazyregexp.New(`(^|_)(o|out|output|save|dest|destination|log|plot|fig|figure|results?|report)` +
		`(file(name)?|dir|path|name)?(_|$)`)
	inputName = lazyregexp.New(`^(in|input)_|^inputs?$|^in(put)?(file|dir|path)`)
	pathName  = lazyregexp.New(`(^|_)(in|input|out|output|data|log|config)?` +
		`(file(_?name)?|fname|path|dir|directory|folder)s?\d*$|^(inputs?|out|output|config)$`)
	settingName = lazyregexp.New(`(format|fmt|type|mode|level|ext|extension|suffix|pattern|col|column|key|keyword|hdu|` +
		`unit|url|title|label|encoding)s?$`)
	pathHelp   = lazyregexp.New(`^([\w.,/-]+ ){0,4}(file(name)?|path|directory|folder|fits|csv)s?\b`)
	aboutFile  = lazyregexp.New(`\b(in|of|for|from|each|per|all|with|on) .*`)
	outputHelp = lazyregexp.New(`^(the |an? )?(output|write|save|store)\b|\b(to|be|is|are) (writ|sav|stor|creat)|` +
		`\boutput (file|dir|folder|path)`)
	dataEnding = lazyregexp.New(`\.(fits?|e?csv|tsv|txt|dat|h5|hdf5|np[yz]|json|ya?ml|toml|ini|xml|vot|png|pdf|log|gz)$`)
	staysInJob = lazyregexp.New(relativePath)
)

// useOf guesses from the strongest sign. An existing file is a weak one, because an earlier run may have written it.
func (c *scriptConverter) useOf(a argument) use {
	name := strings.ToLower(a.name)
	variable := `\w+\.` + regexp.QuoteMeta(a.dest) + `\s*`
	switch {
	case a.kind() != definition.String || a.keywords["choices"] != "":
		return noFile
	case writingType.MatchString(a.keywords["type"]):
		return written
	case strings.Contains(a.keywords["type"], "FileType"):
		return read
	case !inputName.MatchString(name) && c.hasCode(`\b(save\w*|to_csv|writeto|makedirs|mkdir)\(`+variable+`[,)]|`+
		`(open|File)\(`+variable+`,\s*`+writeMode+`|`+variable+`\)?\.(write_|mkdir|open\(`+writeMode+`)`):
		return written
	case c.hasCode(`\b(open|load|loadtxt|genfromtxt|read|read_\w+|getdata)\(`+variable+`[,)]`) &&
		!outputName.MatchString(name):
		return read
	case !c.looksLikePath(a):
		return noFile
	case !inputName.MatchString(name) &&
		(outputName.MatchString(name) || outputHelp.MatchString(strings.ToLower(a.comment))):
		return written
	}
	return read
}

func (p *program) hasCode(pattern string) bool {
	wanted := regexp.MustCompile(pattern)
	return slices.ContainsFunc(p.statements, func(a assignment) bool { return wanted.MatchString(a.code) })
}

func (c *scriptConverter) looksLikePath(a argument) bool {
	name, file := strings.ToLower(a.name), a.text("default")
	if pathType.MatchString(a.keywords["type"]) || c.isFile(file) {
		return true
	}
	subject := aboutFile.ReplaceAllString(strings.ReplaceAll(strings.ToLower(a.comment), "name of ", ""), "")
	return !settingName.MatchString(name) && !strings.Contains(file, "://") && !strings.Contains(file, "*") &&
		(pathName.MatchString(name) || pathName.MatchString(strings.ToLower(a.text("metavar"))) ||
			dataEnding.MatchString(file) || file == "" && pathHelp.MatchString(subject))
}

func (c *scriptConverter) addInput(a argument, name string) {
	c.writeInput(a.assignment, name)
	c.set("writable", "true   # so it is delivered too; remove this unless the script changes it or writes next to it")
	c.writeCount(a, false)
	if file := a.text("default"); c.isFile(file) && !a.takesList() && !a.repeats() {
		c.writeExample(a.assignment, file)
		return
	}
	c.notef(a.assignment, "%s became an input (-f %s=@FILE); if it is not a file that the script reads, make it a "+
		"parameter", a.name, name)
	if code := a.keywords["default"]; code != "" && code != "[]" {
		c.notef(a.assignment, "the default %.40q of %s was not copied, so users must supply the file themselves", code, a.name)
	}
}

// addOutputPath adds a parameter for a path in the working folder, because only that folder is delivered.
func (c *scriptConverter) addOutputPath(a argument, name string) {
	file := a.text("default")
	if !staysInJob.MatchString(file) {
		file = path.Clean(strings.TrimLeft(path.Base(file), "./~"))
		a.keywords["default"] = quote(file)
		c.notef(a.assignment, "the default of %s became %q, so that the file is written inside the job's "+
			"directory, and becomes a result", a.name, file)
	}
	c.notef(a.assignment, "%s became an output path; if the script reads that file, make it an input", a.name)
	c.addValue(a, name)
	c.set("pattern", "'"+relativePath+"'   # a path to write, within the working folder")

	for dir := path.Clean(file); dir != "."; dir = path.Dir(dir) {
		if info, err := fs.Stat(c.folder, dir); err == nil && info.IsDir() {
			c.rules = append(c.rules, "folder::"+dir)
			return
		}
	}
}

// noteNamedFiles reports the files next to the script that it names outside of its arguments.
func (c *scriptConverter) noteNamedFiles() {
	for _, a := range c.statements {
		if strings.Contains(a.code, "add_argument") {
			continue
		}
		for token := range tokens(a.code) {
			if file, ok := parseText(token); ok && c.isFile(file) && !slices.Contains(c.Copied, path.Clean(file)) {
				c.notef(a, "if the script reads %s, copy that file into the definition's directory, and add it to "+
					"files in definition.toml", file)
			}
		}
	}
}
