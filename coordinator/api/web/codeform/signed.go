package codeform

import (
	"slices"
	"strings"

	"consort/coordinator/api/page"
	"consort/shared/definition"
)

// signedJob is what the form of a script or a reproduction shows in place of the fields that its owner has signed.
type signedJob struct {
	Command string
	Program string // that can sign another request
	Values  []choice
	WhyNot  string // the form cannot run the job at all
}

// restrictToSigned leaves only the fields that a signature does not cover.
func (f *codeForm) restrictToSigned(p *formPage) {
	if !f.code.IsPrivate() {
		return
	}
	p.HasExample = false
	p.Signed = &signedJob{
		Command: f.code.CommandLine(), Program: page.SigningCommand(f.code), WhyNot: page.WhyNotAgain(f.user, f.published),
	}
	if p.Signed.WhyNot == "" && f.earlier == nil && len(f.code.Parameters)+len(f.code.Inputs) > 0 {
		p.Signed.WhyNot = "To repeat a job with its values, choose Run again on the page of that job."
	}

	if f.earlier != nil {
		for v := range f.earlier.Values.All() {
			if !v.Secret && v.Name != definition.OriginalParameter {
				p.Signed.Values = append(p.Signed.Values, choice{Title: v.Name, Value: strings.Join(v.Values, " ")})
			}
		}
	}

	p.Settings = slices.DeleteFunc(p.Settings, func(shown field) bool {
		isSigned := page.IsSignedSetting(f.code, shown.Name)
		if isSigned && shown.Kind == "text" {
			p.SignedSettings = append(p.SignedSettings, shown)
		}
		return isSigned
	})
}
