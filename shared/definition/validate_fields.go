package definition

import (
	"fmt"
	"slices"
	"strings"

	"consort/shared/config"
	"consort/shared/ids"
)

// checkFieldNames checks the names of parameters and inputs. Both are fields of the same POST request.
func (l *lint) checkFieldNames(d *Definition) {
	seen := map[string]bool{}
	check := func(path, name string) {
		lower := strings.ToLower(name)
		switch {
		case !ids.ValidField(name):
			l.add(path, "must be a letter followed by letters, digits or _, at most 64 characters")
		case IsReservedField(name):
			l.add(path, "%q is reserved; reserved names (in upper or lower case): %s, %s*",
				name, strings.Join(reservedFields, ", "), ResourcePrefix)
		case seen[lower]:
			l.add(path, "%q is already the name of another parameter or input (names are not case-sensitive)", name)
		}
		seen[lower] = true
	}

	for i, p := range d.Parameters {
		check(fmt.Sprintf("parameter[%d].name", i), p.Name)
	}

	for i, in := range d.Inputs {
		check(fmt.Sprintf("input[%d].name", i), in.Name)
	}
	l.checkLength("parameter", len(d.Parameters))
	l.checkLength("input", len(d.Inputs))
}

// IsReservedField reports whether parameters and inputs must not have a name.
func IsReservedField(name string) bool {
	return slices.Contains(reservedFields, strings.ToUpper(name)) ||
		strings.HasPrefix(strings.ToLower(name), ResourcePrefix)
}

func (l *lint) checkParameter(path string, p *Parameter, format int) {
	l.checkLine(path+".title", p.Title)
	l.checkLine(path+".unit", p.Unit)
	l.checkLine(path+".utype", p.UType)
	l.checkLongText(path+".description", p.Description)
	l.checkEnum(path+".group", p.Group, Groups)
	l.checkUCD(path+".ucd", p.UCD)
	if !slices.Contains(Types, p.Type) {
		l.checkEnum(path+".type", string(p.Type), texts(Types))
		return // values of an unknown type cannot be checked
	}
	if p.Split && !p.isArray() {
		l.add(path+".split", "needs an array of numbers or booleans: set type and arraysize for this parameter")
	}
	if p.Verbatim && (format < 2 || p.Type.Textual()) {
		l.add(path+".verbatim", "needs format = 2 and a numeric or boolean type")
		return
	}
	if l.checkArrayType(path, p) {
		l.checkConstraints(path, p, format)
	}
}

// checkArrayType checks arraysize and xtype. It reports whether values of the parameter can be checked.
func (l *lint) checkArrayType(path string, p *Parameter) bool {
	if p.ArraySize != "" && !arraySizePattern.MatchString(p.ArraySize) {
		l.add(path+".arraysize", `must be a VOTable arraysize, such as "2", "*" or "3x*"`)
		return false
	}
	if p.XType == "" {
		return true
	}
	known, ok := xtypes[p.XType]
	switch {
	case !xtypePattern.MatchString(p.XType):
		l.add(path+".xtype", "must be a letter followed by letters, digits, : . _ or -")
	case ok && !slices.Contains(known.types, p.Type):
		l.add(path+".xtype", "%s needs type %s", p.XType, strings.Join(texts(known.types), " or "))
	case ok && known.arraysize != "" && p.ArraySize != known.arraysize:
		l.add(path+".xtype", "%s needs arraysize = %q", p.XType, known.arraysize)
	default:
		return true
	}
	return false
}

// checkConstraints checks range, length, pattern and options, and whether the default matches them.
func (l *lint) checkConstraints(path string, p *Parameter, format int) {
	lowest, highest := p.firstSpelling(p.Min.String()), p.firstSpelling(p.Max.String())
	if p.Min != "" && p.Max != "" && compareNumbers(lowest, highest) > 0 {
		l.add(path+".min", "min %s is above max %s", p.Min, p.Max)
		return
	}
	if (p.Pattern != "" || p.MaxLength != 0) && !p.Type.Textual() {
		l.add(path, "pattern and max_length are only supported for strings and URIs; the type is %s", p.Type)
		return
	}
	if p.MaxLength < 0 || p.MaxLength > MaxValue {
		l.add(path+".max_length", "must be from 1 to %d characters", MaxValue)
	}
	if p.Pattern != "" {
		if !l.countPattern(path+".pattern", p) {
			return
		}
		if _, err := compileWhole(p.Pattern); err != nil {
			l.add(path+".pattern", "is not a valid RE2 expression: %v", err)
			return
		}
		if len(p.Options) > 0 {
			l.add(path+".pattern", "must not be combined with options, which already lists the allowed values")
		}
	}
	if p.Secret && p.Default != nil {
		l.add(path+".default", "a secret parameter must not have a default, because definitions are public")
		return
	}
	if l.checkOptions(path, p, format) {
		l.checkDefault(path, p, format)
	}
}

// checkValue checks a default or an option. In format 1, a text stays as it is written.
func (l *lint) checkValue(key string, p *Parameter, format int, written string) (string, error) {
	v, err := p.check(format, written)
	if format < 2 && p.Type.Textual() && p.checkStoredText(written) == nil {
		v, err = written, nil
	}
	if err != nil {
		return "", err
	}
	if doubt := p.doubt(v); doubt != nil {
		l.warnings = append(l.warnings, fmt.Sprintf("%s: %q %v", key, clip(v), doubt))
	}
	return v, nil
}

func (l *lint) checkOptions(path string, p *Parameter, format int) bool {
	ok := true
	all := p.Options
	p.Options = nil // so that p.check tests each option against the other constraints

	seen := map[string]bool{}
	for i := range all {
		key := fmt.Sprintf("%s.options[%d]", path, i)
		value, err := l.checkValue(key+".value", p, format, all[i].Value)
		switch {
		case err != nil:
			l.add(key+".value", "%v", err)
			ok = false
		case seen[p.firstSpelling(value)]:
			l.add(key+".value", "%q is a duplicate", clip(value))
			ok = false
		default:
			all[i].Value = value
		}
		seen[p.firstSpelling(value)] = true
		l.checkLine(key+".title", all[i].Title)
	}

	p.Options = all
	l.checkLength(path+".options", len(all))
	return ok
}

func (l *lint) checkDefault(path string, p *Parameter, format int) {
	l.checkExampleValue(path+".example", p, format)
	for i, v := range p.Default {
		value, err := l.checkValue(path+".default", p, format, v)
		if err != nil {
			l.add(path+".default", "%q %v", clip(v), err)
			continue
		}
		p.Default[i] = value
	}
	if p.Default != nil && !p.Multiplicity.Allows(len(p.Default)) {
		l.add(path+".default", "has %d values, but multiplicity is %s", len(p.Default), p.Multiplicity)
	}
}

func (l *lint) checkInput(path string, in *Input, format int) {
	l.checkEnum(path+".usage", in.Usage, Usages)
	l.checkLine(path+".title", in.Title)
	l.checkLongText(path+".description", in.Description)
	for i, t := range in.ContentType {
		l.checkMediaType(fmt.Sprintf("%s.content_type[%d]", path, i), t)
	}
	dir, isDir := strings.CutSuffix(in.File, "/")
	switch problem := pathProblem(dir); {
	case in.InWorkFolder():
		if format < 2 || !in.Writable {
			l.add(path+".file", "placing an input directly in the working directory needs format = 2 and writable "+
				"= true")
		}
	case problem != "":
		l.add(path+".file", "%s", problem)
	case in.Multiplicity.Many() && !isDir:
		l.add(path+".file", `must be a directory such as "images/", because multiplicity is %s`, in.Multiplicity)
	case !in.Multiplicity.Many() && isDir && format < 2:
		l.add(path+".file", "must be a file, because multiplicity is %s", in.Multiplicity)
	}
	switch {
	case in.KeepEnding && format < 2:
		l.add(path+".keep_ending", "needs format = 2")
	case in.KeepEnding && isDir:
		l.add(path+".keep_ending", "is not needed: files in the directory %s keep their full names", clip(in.File))
	case in.KeepEnding && in.Unpack:
		l.add(path+".keep_ending", "must not be combined with unpack, which gives the code a folder")
	}
	if in.AsText && (format < 2 || !in.Takes(FromID) || in.URL != "") {
		l.add(path+".as_text", `needs format = 2 and "id" in "from", and must not be combined with url`)
	}
	l.checkSources(path, in, format)
}

func (l *lint) checkSources(path string, in *Input, format int) {
	if len(in.From) == 0 {
		l.add(path+".from", "must contain at least one of %s", strings.Join(texts(Sources), ", "))
	}

	for i, s := range in.From {
		l.checkEnum(fmt.Sprintf("%s.from[%d]", path, i), string(s), texts(Sources))
	}

	byID, places := in.Takes(FromID), strings.Count(in.URL, "{ID}")
	switch {
	case byID && in.URL == "" && !in.AsText:
		l.add(path+".url", `must be set to a URL with {ID} when "from" contains "id"`)
	case !byID && in.URL != "":
		l.add(path+".url", `is only supported when "from" contains "id"`)
	case in.URL != "" && (places == 0 || places > 1 && format < 2):
		l.add(path+".url", "must contain {ID} once")
	case in.URL != "":
		l.checkLink(path+".url", in.URLOf("x"))
	}

	if in.MaxSize > 1024*config.TiB {
		l.add(path+".max_size", "must be at most 1024 TiB")
	}
	if in.Default == "" {
		return
	}
	if in.Multiplicity.Min > 1 {
		l.add(path+".default", "is one file, but multiplicity is %s, which requires several files", in.Multiplicity)
	}
	if problem := in.referenceProblem(in.ParseReference(in.Default)); problem != "" {
		l.add(path+".default", "%s", problem)
	}
}
