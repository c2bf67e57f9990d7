package provformat

import (
	"net/url"
	"strings"

	"consort/shared/ids"
	"consort/shared/prov"
	"consort/shared/uws"
)

// Path is the address of ProvSAP.
const Path = "/provsap"

// StandardProvSAP is the identifier of ProvSAP in its drafts. Clients look for it, although it never became a standard.
const StandardProvSAP = "ivo://ivoa.net/std/ProvSAP"

// NodeURL returns the address of the provenance of a node. Without a format, the Accept header of the client decides.
func NodeURL(base string, node prov.QName, form string) string {
	if node.Prefix == "job" && ids.ValidSweep(node.Local) { // its page leads to each row
		return base + "/sweeps/" + node.Local
	}
	values := url.Values{"ID": {node.String()}}
	if form != "" {
		values.Set("RESPONSEFORMAT", form)
	}
	return base + Path + "?" + values.Encode()
}

// prefixOfKind has the prefix of identifiers for each path segment below /id/.
var prefixOfKind = map[string]string{"job": "job", "entity": "ent", "data": "data", "jdl": "jdl", "agent": "agt"}

// ParseIdentifier returns the identifier for the address /id/<kind>/<local>.
func ParseIdentifier(kind, local string) (prov.QName, bool) {
	node := prov.QName{Prefix: prefixOfKind[kind], Local: local}
	return node, node.Prefix != "" && node.Valid()
}

// IDFromURL returns the identifier for an address of this server below /id/. People copy such addresses from their
// browser. It returns any other text unchanged.
func IDFromURL(base, text string) string {
	path, ours := strings.CutPrefix(strings.TrimSpace(text), base+"/id/")
	kind, escaped, _ := strings.Cut(path, "/")
	local, err := url.PathUnescape(escaped)
	if !ours || err != nil {
		return text
	}
	if node, ok := ParseIdentifier(kind, local); ok {
		return node.String()
	}
	return text
}

// VOSIService returns the entry of ProvSAP in the capabilities.
func VOSIService(base string) uws.Service {
	return uws.Service{
		StandardID: StandardProvSAP, Version: "1.0", URL: base + Path,
		Description: "Provenance of jobs and results: " + strings.Join(Names(), ", "),
	}
}
