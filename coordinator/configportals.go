package coordinator

import (
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"

	"consort/coordinator/api/page"
	"consort/shared/config"
	"consort/shared/lazyregexp"
)

// WebConfig is the [web] table of coordinator.toml: how the web pages present the server.
type WebConfig struct {
	Name        string `toml:"name"`         // on all pages; default: Consort
	Logo        string `toml:"logo"`         // file with a picture next to the name; default: none
	Text        string `toml:"text"`         // of the first page; default: one sentence about codes
	Contact     string `toml:"contact"`      // whom to ask for an account or for help; shown without a login
	PublicCodes *bool  `toml:"public_codes"` // the codes and their descriptions are shown without a login

	logo     []byte // LoadFile reads it
	logoType string
}

// showsCodes reports whether the pages show the codes without a login. The APIs have their own default; see auth.Config.
func (w *WebConfig) showsCodes() bool { return w.PublicCodes != nil && *w.PublicCodes }

func (w *WebConfig) brand() page.Brand {
	return page.Brand{Name: strings.TrimSpace(w.Name), Logo: w.logo, LogoType: w.logoType}
}

// maxLogo is the greatest size of a logo in bytes.
const maxLogo = 1 << 20

// load reads the logo. path is that of coordinator.toml.
func (w *WebConfig) load(path string) config.Errors {
	if w.Logo == "" {
		return nil
	}
	var err error
	if w.logo, w.logoType, err = readLogo(w.Logo); err != nil {
		return config.Errors{{File: path, Key: "web.logo", Problem: err.Error()}}
	}
	return nil
}

// readLogo returns a picture and its content type, whatever the ending of its file is.
func readLogo(path string) ([]byte, string, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, "", err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, maxLogo+1))
	switch contentType := http.DetectContentType(data); {
	case err != nil:
		return nil, "", err
	case len(data) > maxLogo:
		return nil, "", fmt.Errorf("%s is larger than 1 MiB; use a smaller image", path)
	case strings.HasPrefix(contentType, "image/"):
		return data, contentType, nil
	case isSVG(data):
		return data, "image/svg+xml", nil
	}
	return nil, "", fmt.Errorf("%s is not an image that browsers can show; use PNG, JPEG, WebP, GIF, or SVG in UTF-8", path)
}

// isSVG reports whether the first element of a file is svg.
func isSVG(data []byte) bool {
	d := xml.NewDecoder(bytes.NewReader(data))
	d.Strict = false // drawing programs declare entities
	d.CharsetReader = func(_ string, r io.Reader) (io.Reader, error) { return r, nil }
	for {
		token, err := d.RawToken()
		if start, ok := token.(xml.StartElement); ok || err != nil {
			return start.Name.Local == "svg"
		}
	}
}

// checkOrigins checks the origins, and writes them as browsers do.
func (f *File) checkOrigins(path string) (errs config.Errors) {
	for i, written := range f.Origins {
		var err error
		if f.Origins[i], err = parseOrigin(written); err != nil {
			problem := fmt.Sprintf("%.200q %v", written, err)
			errs = append(errs, &config.Error{File: path, Key: fmt.Sprintf("origins[%d]", i), Problem: problem})
		}
	}
	return errs
}

var originHost = lazyregexp.New(`^(\[[0-9a-f:]+\]|[a-z0-9._-]+)$`)

// parseOrigin returns an origin in lower case, without the default port and without a final slash (RFC 6454, 6.2).
func parseOrigin(written string) (string, error) {
	u, err := url.Parse(strings.ToLower(strings.TrimSpace(written)))
	switch {
	case strings.Contains(written, "*"):
		return "", errors.New("has a wildcard; list each origin separately")
	case err != nil || !slices.Contains([]string{"http", "https"}, u.Scheme) || u.Host == "" || u.User != nil:
		return "", errors.New(`is not an origin; write it as in "https://portal.example.org" or ` +
			`"http://localhost:8000"`)
	case u.Path != "" && u.Path != "/" || u.RawQuery != "" || u.Fragment != "":
		return "", fmt.Errorf("has a path, but browsers cannot limit access to a path; write %q to allow all "+
			"pages there",
			u.Scheme+"://"+u.Host)
	}

	host := strings.TrimSuffix(u.Host, ":"+u.Port())
	if !originHost.MatchString(host) {
		return "", errors.New("has a host that is not in ASCII; write it as browsers send it, such as xn--mnchen-3ya.de")
	}
	port, err := strconv.ParseUint(u.Port(), 10, 16)
	switch {
	case u.Port() == "", u.Scheme == "http" && port == 80, u.Scheme == "https" && port == 443:
		return u.Scheme + "://" + host, nil
	case err != nil:
		return "", errors.New("has a port above 65535")
	}
	return fmt.Sprintf("%s://%s:%d", u.Scheme, host, port), nil
}
