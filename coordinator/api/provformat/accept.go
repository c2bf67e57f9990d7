package provformat

import (
	"errors"
	"mime"
	"net/http"
	"strconv"
	"strings"

	"consort/coordinator/api/httperror"
	"consort/shared/prov/picture"
)

// Negotiate returns the format that an Accept header prefers (RFC 9110, section 12.5.1). Among equal ones it is the
// first of All, and without a header the default. It fails with 406 if no format is acceptable.
func Negotiate(accept string) (Format, error) {
	if strings.TrimSpace(accept) == "" {
		return Default(), nil
	}

	ranges := parseAccept(accept)
	var best Format
	most := 0.0
	for _, f := range formats {
		for i, m := range f.MediaTypes {
			q, exact := quality(ranges, m)
			if i > 0 && !exact {
				continue // a wildcard only matches the media type that is sent
			}
			if q > most {
				best, most = f, q
			}
		}
	}

	if most > 0 {
		return best, nil
	}
	var have []string
	for _, f := range formats {
		have = append(have, f.ContentType())
	}
	return Format{}, &httperror.Error{
		Status: http.StatusNotAcceptable, Code: "not-acceptable",
		Message: "the Accept header has no supported media type; supported: " + strings.Join(have, ", "),
	}
}

// mediaRange is one element of an Accept header.
type mediaRange struct {
	kind, sub string
	q         float64
}

// maxRanges is how many elements of a header are used.
const maxRanges = 64

// parseAccept returns the elements of an Accept header, without malformed ones.
func parseAccept(header string) []mediaRange {
	var ranges []mediaRange
	for element := range strings.SplitSeq(header, ",") {
		media, params, err := mime.ParseMediaType(element)
		kind, sub, ok := strings.Cut(media, "/")
		if err != nil && !errors.Is(err, mime.ErrInvalidMediaParameter) || !ok || len(ranges) == maxRanges {
			continue
		}
		r := mediaRange{kind, sub, 1}
		if text, given := params["q"]; given {
			if r.q, err = strconv.ParseFloat(text, 64); err != nil || !(r.q >= 0 && r.q <= 1) {
				continue
			}
		}
		ranges = append(ranges, r)
	}
	return ranges
}

// quality returns the quality value of the most specific range that matches a media type. exact reports whether the
// range is the media type itself, without a wildcard.
func quality(ranges []mediaRange, mediaType string) (q float64, exact bool) {
	kind, sub, _ := strings.Cut(baseMediaType(mediaType), "/")
	specific := 0
	for _, r := range ranges {
		how := 0
		switch {
		case r.kind == kind && r.sub == sub:
			how = 3
		case r.kind == kind && r.sub == "*":
			how = 2
		case r.kind == "*" && r.sub == "*":
			how = 1
		}
		if how > specific || how == specific && how > 0 && r.q > q {
			specific, q = how, r.q
		}
	}
	return q, specific == 3
}

// isPictureLimit reports whether a picture cannot be drawn because of what the client requested.
func isPictureLimit(err error) bool {
	return errors.Is(err, picture.ErrTooLarge) || errors.Is(err, picture.ErrOption)
}
