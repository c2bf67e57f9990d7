package jobs

import (
	"net/url"
	"path"
	"strings"

	"consort/coordinator/command"
	"consort/shared/definition"
	"consort/shared/siteapi"
	"consort/shared/usertext"
)

// An input by identifier is stored as its URL. So agents of all versions can fetch it, and their policies apply.

// fetchedInput returns the input for a URL or an identifier.
func fetchedInput(declared *definition.Input, ref definition.Reference) ([]*command.Input, error) {
	if ref.Kind == definition.FromURL {
		return urlInput(declared.Name, ref.Ref)
	}
	files, err := urlInput(declared.Name, declared.URLOf(ref.Ref))
	if err != nil {
		return nil, err
	}

	// All files of "get?ID={ID}" would have the name "get".
	_, query, _ := strings.Cut(declared.URL, "?")
	if name := path.Base(IdentifierOf(declared, files[0].Url)); strings.Contains(query, "{ID}") && name[0] != '.' &&
		name != "/" {
		files[0].FileName = usertext.Clip(name, 255)
	}
	return files, nil
}

// identifierMark is a placeholder for the identifier in the URL of an input.
const identifierMark = "consort-identifier"

// IdentifierOf returns the identifier for which an input has a stored URL, or "" if there is none.
func IdentifierOf(declared *definition.Input, stored string) string {
	normal := func(id string) string {
		u, err := siteapi.ParseURL(declared.URLOf(id))
		if err != nil {
			return ""
		}
		return u.String()
	}

	before, after, found := strings.Cut(normal(identifierMark), identifierMark)
	id, err := url.PathUnescape(strings.TrimSuffix(strings.TrimPrefix(stored, before), after))
	if !found || err != nil || normal(id) != stored {
		return ""
	}
	return id
}
