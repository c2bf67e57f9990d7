package request

import (
	"context"
	"fmt"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/jobs"
	"consort/shared/definition"
	"consort/shared/lazyregexp"
)

// This file has the field UPLOAD (DALI 1.1, section 3.4.5). UPLOAD=input,param:part gives an input by a part of the
// form, and UPLOAD=input,URI by an address. One field can have several such pairs, with semicolons between them
// (TAP 1.0, section 2.5.1).

const (
	uploadField = "UPLOAD"
	partScheme  = "param:"
)

var (
	validTableName = lazyregexp.New(`^[A-Za-z][A-Za-z0-9_]*$`)
	hasScheme      = lazyregexp.New(`^[A-Za-z][A-Za-z0-9+.-]*:`)

	// namesFile matches what certainly names a file. Other words before a colon also occur in queries: sort=ra,dec:up.
	namesFile = lazyregexp.New(`^\s*(?i:param:|consort:|upload:|[a-z][a-z0-9+.-]*:/)`)
)

// uploadPair is one table of UPLOAD.
type uploadPair struct{ input, from string }

// parseUpload returns the pairs of one field UPLOAD. code may be nil.
func parseUpload(value string, code *definition.Definition) ([]uploadPair, error) {
	var pairs []uploadPair
	for _, text := range splitUpload(value, code) {
		input, from, _ := strings.Cut(text, ",")
		input = strings.TrimSpace(input)
		if !validTableName.MatchString(input) || !hasScheme.MatchString(from) {
			return nil, httperror.BadRequest(
				fmt.Sprintf("UPLOAD=%s must have the form input,param:part or input,URI", shorten(text)),
			)
		}
		pairs = append(pairs, uploadPair{input, from})
	}
	return pairs, nil
}

// splitUpload splits a value at the semicolons after which a pair begins. Other semicolons are part of a URL.
func splitUpload(value string, code *definition.Definition) []string {
	var texts []string
	start, at := 0, 0
	for piece := range strings.SplitSeq(value, ";") {
		if at > 0 && beginsPair(piece, code) {
			texts = append(texts, value[start:at-1])
			start = at
		}
		at += len(piece) + 1
	}
	return append(texts, value[start:])
}

// beginsPair reports whether the text after a semicolon is meant as a pair. One right half is enough, so that a pair
// with a mistyped name or a missing file is refused, and does not become the end of the URL before it.
func beginsPair(text string, code *definition.Definition) bool {
	name, from, hasComma := strings.Cut(text, ",")
	if !hasComma || strings.ContainsAny(name, "/?&=#") {
		return false
	}
	isInput := code != nil && code.Input(strings.TrimSpace(name)) != nil
	return isInput || namesFile.MatchString(from)
}

// resolveUploads applies the fields UPLOAD of the body.
func (p *formReader) resolveUploads(ctx context.Context) error {
	return p.form.takeUploads(p.limits, func(input, part string) error { return p.assignPart(ctx, input, part) })
}

// resolveQueryUploads applies the fields UPLOAD of the query, after those of the body.
func (f *Form) resolveQueryUploads(limits Limits) error {
	return f.takeUploads(limits, func(_, _ string) error {
		return httperror.BadRequest("in the URL's query, UPLOAD must have the form input,URI; the form " +
			"input,param:part works only in the body of the request")
	})
}

// takeUploads replaces the fields UPLOAD by values of the inputs. It calls assign for the pairs that name a part.
func (f *Form) takeUploads(limits Limits, assign func(input, part string) error) error {
	if limits.AsSent {
		return nil
	}
	for _, value := range f.TakeAll(uploadField) {
		pairs, err := parseUpload(value, limits.Code)
		if err != nil {
			return err
		}
		for _, pair := range pairs {
			if part, isPart := strings.CutPrefix(pair.from, partScheme); isPart {
				err = assign(pair.input, part)
			} else {
				err = f.addSent(pair.input, pair.from)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// assignPart assigns the files of a part to an input. A part that was sent as a field becomes a file.
func (p *formReader) assignPart(ctx context.Context, input, part string) error {
	found := false
	for i := range p.form.Files {
		if p.form.Files[i].Name == part && !p.assigned[i] {
			p.form.Files[i].Name = input
			p.assigned[i] = true
			found = true
		}
	}
	if found {
		return nil
	}
	if values := p.form.TakeAll(part); len(values) == 1 && p.store != nil {
		p.assigned[len(p.form.Files)] = true
		return p.storeFile(
			ctx, jobs.Upload{Name: input, FileName: part, ContentType: fiber.MIMETextPlainCharsetUTF8},
			strings.NewReader(values[0]),
		)
	}
	return httperror.BadRequest(fmt.Sprintf("UPLOAD names the part %s, but the form has no field or file with "+
		"that name", shorten(part)))
}
