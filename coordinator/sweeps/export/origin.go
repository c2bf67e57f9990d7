package export

import (
	"strings"

	"consort/coordinator/sweeps"
	"consort/shared/study"
	"consort/shared/usertext"
)

// fact is a part of what has made a table.
type fact struct {
	name, keyword string // keyword is for FITS
	texts         []string
	isList        bool
}

func originOf(sheet *sweeps.Sheet) (all []fact) {
	add := func(name, keyword, text string) {
		if text != "" {
			all = append(all, fact{name: name, keyword: keyword, texts: []string{inMetadata(text)}})
		}
	}
	add("sweep", "SWEEP", sheet.Record.Name)
	add("code", "CODE", sheet.Record.Definition)
	add("code_version", "CODEVERS", strings.Join(sheet.Versions(), ", "))
	add("command", "COMMAND", study.ScriptWithoutKeys(sheet.Definition).CommandLine())
	add("cite", "REFERENC", strings.Join(sheet.Definition.Cite, " "))
	add("varied", "VARIED", sheet.Record.Varies)

	fixed := fact{name: "fixed", keyword: "FIX", isList: true}
	for _, p := range sheet.SameInAllRows() {
		if p.Secret {
			p.Values = []string{"(secret)"}
		}
		fixed.texts = append(fixed.texts, inMetadata(p.Name+" = "+strings.Join(p.Values, ", ")+" "+p.Unit))
	}
	if fixed.texts != nil {
		all = append(all, fixed)
	}
	return all
}

func inMetadata(text string) string { return oneLine(usertext.Shorten(study.WithoutKeys(text), 1000)) }
