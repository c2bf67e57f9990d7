package codeform

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"consort/coordinator/api/request"
	"consort/shared/definition"
	"consort/shared/lazyregexp"
	"consort/shared/setting"
	"consort/shared/shellword"
)

// program is the request of a form for one way to send it.
type program struct {
	Name, Text string
}

// call is the request of a form, as a program sends it.
type call struct {
	server, code string
	needsToken   bool
	fields       []callField
}

type callField struct {
	name, value             string
	flag                    string // of a setting
	isFile, isInput, secret bool
}

// programs returns the request for curl, Python and the command line. It has no secrets: programs take them from the
// environment.
func (f *codeForm) programs(a *answers) []program {
	c := f.call(a)
	if a.tally != nil {
		s := f.newSubmit(a)
		c.fields = slices.DeleteFunc(c.fields, func(f callField) bool { return f.flag == "" && s.Values[f.name] == nil })
		s.hideInvalidInputs(f.code)
		return []program{{"Python", c.pythonSweep(f.code, s)}, {"Command line", c.sweepLine(f.code, s)}}
	}
	return []program{{"curl", c.curl()}, {"Python", c.python()}, {"Command line", c.commandLine()}}
}

func (f *codeForm) call(a *answers) *call {
	r := a.request
	c := &call{server: f.base, code: f.ref, needsToken: !f.user.Anonymous}
	for i := range f.code.Inputs {
		c.addInput(a.inputs[f.code.Inputs[i].Name], &f.code.Inputs[i])
	}
	for _, p := range f.code.Parameters {
		for _, v := range r.Parameters[p.Name] {
			if p.Secret {
				v = ""
			}
			c.fields = append(c.fields, callField{name: p.Name, value: v, secret: p.Secret})
		}
	}
	for _, kind := range f.resourceKinds() {
		usual, _, _ := kind.Limits(f.code.Limits)
		if v := last(r.Parameters[kind.Field()]); v != "" && v != usual {
			c.fields = append(c.fields, callField{name: kind.Field(), value: v})
		}
	}
	for _, s := range setting.All {
		for _, text := range s.Texts(&r.Values) {
			c.fields = append(c.fields, callField{name: s.Field, value: text, flag: s.Flag})
		}
	}
	return c
}

// addInput adds the files of an input. If the user has not chosen one yet, it gets a likely name.
func (c *call) addInput(answer *inputAnswer, in *definition.Input) {
	references, uploads := answer.chosen(in)
	references = slices.DeleteFunc(references, func(text string) bool { return !isReference(in, text) })
	for _, r := range references {
		c.fields = append(c.fields, callField{name: in.Name, value: r, isInput: true})
	}
	var names []string
	for _, u := range uploads {
		names = append(names, u.FileName)
	}
	names = append(names, answer.unsentFiles()...)
	if len(references)+len(names) == 0 && in.Required && in.Default == "" {
		if in.Takes(definition.FromID) && !in.Takes(definition.FromUpload) {
			c.fields = append(c.fields, callField{name: in.Name, value: "IDENTIFIER", isInput: true})
			return
		}
		names = []string{path.Base("/" + in.File)}
	}
	for _, name := range names {
		if name == "" || name == "/" {
			name = in.Name
		}
		if strings.HasPrefix(name, "-") { // "-" is standard input
			name = "./" + name
		}
		c.fields = append(c.fields, callField{name: in.Name, value: name, isInput: true, isFile: true})
	}
}

// isReference reports whether a text is a valid URL, reference or identifier for an input. Another text can come from a
// stranger's link, and a program would upload the user's file with that name.
func isReference(in *definition.Input, text string) bool {
	one := *in
	one.Multiplicity = definition.Multiplicity{Max: 1}
	code := definition.Definition{Inputs: []definition.Input{one}}
	_, problems := code.CheckInputs(map[string][]definition.Reference{in.Name: {in.ParseReference(text)}}, false)
	return len(problems) == 0 && !strings.HasPrefix(strings.TrimSpace(text), "@")
}

// hideInvalidInputs puts a placeholder for the values of an input that varies, unless all are uploads or references.
func (s *submit) hideInvalidInputs(code *definition.Definition) {
	for i, each := range s.Each {
		in := code.Input(each.Name)
		isInvalid := func(text string) bool {
			key, isFile := strings.CutPrefix(text, "@")
			_, isUploaded := s.Files[key]
			return text != "" && (!isFile || !isUploaded) && !isReference(in, text)
		}
		if in != nil && (isInvalid(each.Text) || slices.ContainsFunc(each.Values, isInvalid)) {
			s.Each[i].Text, s.Each[i].Values = "VALUES", nil
		}
	}
}

var plainField = lazyregexp.New(`^[A-Za-z0-9_%+:./-]*$`) // curl reads it as it is

// variable returns the environment variable for a secret parameter.
func variable(name string) string { return "MY_" + strings.ToUpper(name) }

func (c *call) curl() string {
	words := []string{`curl -w '%{redirect_url}\n'`}
	if c.needsToken {
		words = append(words, `-H "Authorization: Bearer $CONSORT_TOKEN"`)
	}
	for _, f := range c.fields {
		switch {
		case f.secret:
			words = append(words, fmt.Sprintf(`--form-string "%s=$%s"`, f.name, variable(f.name)))
		case f.isFile:
			words = append(words, "-F "+shellword.Quote(f.name+"=@"+curlFile(f.value)))
		case plainField.MatchString(f.value):
			words = append(words, "-F "+shellword.Quote(f.name+"="+f.value))
		default: // -F would give "@", "<" and ";" a meaning
			words = append(words, "--form-string "+shellword.Quote(f.name+"="+f.value))
		}
	}
	words = append(words, "-F PHASE=RUN", shellword.Quote(c.server+request.EscapePath("rest", c.code)))
	return strings.Join(words, " \\\n  ")
}

// curlFile quotes the name of a file for -F, where comma and semicolon end it.
func curlFile(name string) string {
	if plainField.MatchString(name) {
		return name
	}
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(name) + `"`
}

func (c *call) commandLine() string { return c.submitLine("job", nil) }

// longestList is the length in bytes of the longest list of values that a program shows.
const longestList = 300

// sweepLine returns the command line for a sweep. It names a table rows.csv.
func (c *call) sweepLine(code *definition.Definition, s *submit) string {
	flags := []string{"--name " + shellword.Quote(s.Name)}
	if s.Rows != nil {
		flags = append(flags, "--rows rows.csv")
	}
	if s.Replace {
		flags = append(flags, "--replace")
	}
	for _, each := range s.Each {
		text := cmp.Or(each.Text, strings.Join(each.Values, ","))
		switch {
		case code.Input(each.Name) != nil && strings.HasPrefix(text, "@"):
			text = "@" + namePattern(each.Values)
		case len(text) > longestList || slices.ContainsFunc(each.Values, func(v string) bool { return strings.Contains(v, ",") }):
			text = "VALUES"
		}
		flags = append(flags, "--each "+shellword.Quote(each.Name+"="+text))
	}
	for _, text := range columnTexts(s.choice.Column) {
		flags = append(flags, "--column "+shellword.Quote(text))
	}
	for _, name := range s.choice.Keep {
		flags = append(flags, "--keep "+shellword.Quote(strings.TrimSpace(name)))
	}
	if s.Pair {
		flags = append(flags, "--pair")
	}
	if s.Reuse {
		flags = append(flags, "--reuse")
	}
	if s.Parallel != nil {
		flags = append(flags, fmt.Sprint("--parallel ", *s.Parallel))
	}
	if s.MaxFailures != nil {
		flags = append(flags, fmt.Sprint("--max-failures ", *s.MaxFailures))
	}
	return c.submitLine("sweep", flags)
}

// namePattern returns a pattern that matches the names of some files: their common start, "*", and their ending.
func namePattern(files []string) string {
	start, ending := path.Base(files[0]), path.Ext(files[0])
	start = strings.TrimSuffix(start, ending)
	for _, file := range files {
		for !strings.HasPrefix(path.Base(file), start) {
			start = start[:len(start)-1]
		}
		if path.Ext(file) != ending {
			ending = ""
		}
	}
	return strings.ToValidUTF8(start, "") + "*" + ending
}

func (c *call) submitLine(what string, flags []string) string {
	words := []string{"consort --server " + shellword.Quote(c.server) + " " + what + " submit " + shellword.Quote(c.code)}
	words = append(words, flags...)
	for _, f := range c.fields {
		switch {
		case f.secret:
			words = append(words, fmt.Sprintf(`-p "%s=$%s"`, f.name, variable(f.name)))
		case f.isFile:
			words = append(words, "-f "+shellword.Quote(f.name+"=@"+f.value))
		case f.isInput:
			words = append(words, "-f "+shellword.Quote(f.name+"="+f.value))
		case f.flag != "" && setting.Find(f.name).Switch:
			words = append(words, "--"+f.flag+"="+f.value)
		case f.flag != "":
			words = append(words, "--"+f.flag+" "+shellword.Quote(f.value))
		default:
			words = append(words, "-p "+shellword.Quote(f.name+"="+f.value))
		}
	}
	return strings.Join(append(words, "--wait"), " \\\n  ")
}
