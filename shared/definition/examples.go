package definition

import (
	"path"
	"slices"
	"strings"

	"consort/shared/config"
	"consort/shared/usertext"
)

// This file has the keys of inputs that drive a code: "example", "edit" and "schema".
// Package inputschema reads schemas.

// MaxEdited is the size in bytes of the largest file that a form shows in a text box.
const MaxEdited = 128 << 10

// HasExample reports whether an input or a parameter has an example.
func (d *Definition) HasExample() bool {
	return slices.ContainsFunc(d.Inputs, func(in Input) bool { return in.Example != "" }) ||
		slices.ContainsFunc(d.Parameters, func(p Parameter) bool { return p.Example != nil })
}

// IsJSON reports whether the input must be JSON. A schema reads other inputs as YAML.
func (in *Input) IsJSON() bool {
	if len(in.ContentType) > 0 {
		return !slices.ContainsFunc(in.ContentType, func(t string) bool { return !strings.HasSuffix(BareType(t), "json") })
	}
	return strings.EqualFold(path.Ext(in.File), ".json") || strings.EqualFold(path.Ext(in.Example), ".json")
}

// EditedText returns a file as a text box shows it. It is false for a file that is too large, or is no text.
func EditedText(data []byte) (string, bool) {
	text := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(usertext.Decode(data))
	return text, len(data) <= MaxEdited && !strings.ContainsRune(text, 0)
}

func (l *lint) checkExampleKeys(key string, d *Definition, in *Input) {
	for _, named := range [][2]string{{".example", in.Example}, {".schema", in.Schema}} {
		if named[1] != "" && !slices.Contains(d.Files, named[1]) {
			l.add(key+named[0], `%q is not listed in "files"`, clip(named[1]))
		}
	}

	switch {
	case in.Example == "":
	case !in.Takes(FromUpload):
		l.add(key+".example", `needs "upload" in "from", because the example is passed to the job as an upload`)
	case in.Multiplicity.Min > 1:
		l.add(key+".example", "is one file, but multiplicity is %s, which requires several files", in.Multiplicity)
	}
	if in.Edit && (!in.Takes(FromUpload) || in.Multiplicity.Many() || in.Unpack) {
		l.add(key+".edit", `needs a single-file input that has "upload" in "from" and does not use unpack`)
	}
	if in.Schema != "" && in.Unpack {
		l.add(key+".schema", "must not be combined with unpack, because a schema describes one file, and unpack "+
			"gives the code a folder")
	}
}

// checkExampleFile checks that the input and its text box take the example.
func (l *lint) checkExampleFile(key string, in *Input, example File) error {
	if in.MaxSize > 0 && example.Size > int64(in.MaxSize) {
		l.add(key, "%s is larger than max_size, %s", in.Example, in.MaxSize)
	}
	if !in.Edit {
		return nil
	}
	start, err := example.start(MaxEdited + 1)
	if _, isText := EditedText(start); err == nil && !isText {
		l.add(key, "%s must be a text file of at most %s, because edit is true", in.Example, config.Size(MaxEdited))
	}
	return err
}

func (l *lint) checkExampleValue(key string, p *Parameter, format int) {
	if p.Example == nil {
		return
	}
	if p.Secret || p.Multiplicity.Min > 1 {
		l.add(key, "cannot be set for a secret, or for a parameter that needs several values")
	} else if _, err := l.checkValue(key, p, format, *p.Example); err != nil {
		l.add(key, "%q %v", clip(*p.Example), err)
	}
}
