package jobpage

import (
	"cmp"
	"net/url"
	"slices"

	"consort/coordinator/api/page"
	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/shared/definition"
	"consort/shared/uws"
)

// maxNextCodes is how many inputs of codes are offered for one result.
const maxNextCodes = 20

// nextCodes are the codes that can use a result.
type nextCodes struct {
	Codes     []nextCode
	HasMore   bool
	Reference string // to the result
}

// nextCode leads to the form of a code, with the result chosen for one input.
type nextCode struct{ Title, Input, URL string }

// nextCodes returns nil if the reader cannot use the result in any code. Inputs that ask for its type come before those
// that take any file.
func (v *jobView) nextCodes(d *jobData, o *command.Output) *nextCodes {
	mayLackFiles := o.Collection && d.LacksFiles()
	if d.phase() != uws.Completed || o.Stay.IsGone() || mayLackFiles || v.needsLink(v.user, d.Job.Job) {
		return nil
	}

	reference := definition.ResultScheme + d.Id + "/" + o.Id
	var ofType, ofAnyType []nextCode
	for _, code := range v.runnableCodes(d) {
		for i := range code.Inputs {
			in := &code.Inputs[i]
			isTooLarge := !o.Collection && in.MaxSize > 0 && o.Size > int64(in.MaxSize)
			if !in.Takes(definition.FromJob) || !page.CanUse(code.Format, in, o) || isTooLarge {
				continue
			}
			address := v.path("codes", code.Name) + "?" + url.Values{in.Name: {reference}}.Encode()
			next := nextCode{Title: cmp.Or(code.Title, code.Name), Input: in.Name, URL: address}
			if len(in.ContentType) > 0 && !o.Folder {
				ofType = append(ofType, next)
			} else {
				ofAnyType = append(ofAnyType, next)
			}
		}
	}

	all := slices.Concat(ofType, ofAnyType)
	if len(all) == 0 {
		return nil
	}
	return &nextCodes{Codes: all[:min(len(all), maxNextCodes)], HasMore: len(all) > maxNextCodes, Reference: reference}
}

// runnableCodes returns the codes that the reader may run from a form. All results of a job share the list.
func (v *jobView) runnableCodes(d *jobData) []*definition.Definition {
	if d.runnable != nil {
		return d.runnable
	}
	d.runnable = []*definition.Definition{}
	published, _ := v.Definitions.List(v.user) // after an error, the results are still worth showing
	for _, p := range published {
		code := p.Definition
		if !code.IsPrivate() && p.Closed == "" && v.Guard.Allow(v.user, auth.CreateJob, auth.Definition(code.Name)) == nil {
			d.runnable = append(d.runnable, code)
		}
	}
	return d.runnable
}
