package provenance

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/url"
	"strings"

	"consort/coordinator/auth"
	"consort/shared/ids"
	"consort/shared/lazyregexp"
	"consort/shared/prov"
)

// kind is the kind of a node of a [traversal].
type kind uint8

const (
	jobNode kind = iota + 1
	fileNode
	contentNode
	agentNode
	definitionNode
	softwareNode
)

// node is a node of a [traversal]. Its name is the id of a job, the SHA-256 of a content, and otherwise the local
// name of the entity, agent or definition.
type node struct {
	kind kind
	name string
}

func (n node) qname() prov.QName {
	switch n.kind {
	case jobNode:
		return prov.JobID(n.name)
	case fileNode, softwareNode:
		return prov.QName{Prefix: "ent", Local: n.name}
	case contentNode:
		return prov.ContentID(n.name)
	case agentNode:
		return prov.QName{Prefix: "agt", Local: n.name}
	}
	return prov.QName{Prefix: "jdl", Local: n.name}
}

// target is what a caller asked for. Its id may be that of a part of a job, such as an attempt. The node is what the
// traversal starts from, such as the job.
type target struct {
	id prov.QName
	node
}

// entityName returns the local name of the id. For a retraction it is the name of the retracted entity.
func (t target) entityName() string {
	if entity, ok := parseRetraction(t.id.Local); ok && t.id.Prefix == "job" {
		return entity
	}
	return t.id.Local
}

// maxID is the largest length of an id.
const maxID = 4096

// prefixOfPath has the prefixes of qualified names by the paths of their IRIs below the authority.
var prefixOfPath = map[string]string{"job": "job", "entity": "ent", "data": "data", "jdl": "jdl", "agent": "agt"}

// parseID reads an id in any of the forms of Query.IDs. The error is ErrNotFound, as for ids that do not exist.
func parseID(id, authority string) (target, error) {
	id = strings.TrimSpace(id)
	unknown := fmt.Errorf("%w: nothing has the id %.100q", ErrNotFound, id)
	if id == "" || len(id) > maxID {
		return target{}, unknown
	}

	q, ok := parseName(id, authority)
	if !ok {
		return target{}, unknown
	}
	n, ok := nodeOf(q)
	if !ok {
		return target{}, unknown
	}
	return target{id: q, node: n}, nil
}

// JobOfID returns the job that an id names, or "". It checks no right, and not whether the job exists.
func (s *Service) JobOfID(id string) string {
	authority, _ := s.readAuthority() // without it, the other forms are still understood
	t, err := parseID(id, authority)
	if err != nil || t.kind != jobNode {
		return ""
	}
	return t.name
}

// parseName returns the qualified name for an id in any of its forms.
func parseName(id, authority string) (prov.QName, bool) {
	if base := strings.TrimRight(authority, "/") + "/id/"; strings.HasPrefix(id, base) {
		name, local, _ := strings.Cut(id[len(base):], "/")
		q := prov.QName{Prefix: prefixOfPath[name], Local: local}
		return q, q.Prefix != "" && prov.ValidLocal(local)
	}
	if hash, ok := strings.CutPrefix(strings.ToLower(id), "sha256:"); ok {
		return prov.ContentID(hash), ids.ValidSHA256(hash)
	}
	if ref, ok := strings.CutPrefix(id, "consort:"); ok {
		job, result, _ := strings.Cut(ref, "/")
		if result == "" {
			return prov.JobID(job), ids.ValidJob(job)
		}
		return prov.ResultID(job, result), ids.ValidJob(job)
	}
	if strings.Contains(id, "://") {
		return parseJobURL(id)
	}
	if !strings.Contains(id, ":") {
		if ids.ValidJob(id) {
			return prov.JobID(id), true
		}
		return prov.QName{Prefix: "ent", Local: id}, prov.ValidLocal(id)
	}
	q, err := prov.ParseQName(id)
	return q, err == nil
}

// parseJobURL reads the URL of a job in a job list: …/rest/<name>/<job> or …/vo/<name>/async/<job>.
func parseJobURL(text string) (prov.QName, bool) {
	u, err := url.Parse(text)
	if err != nil {
		return prov.QName{}, false
	}
	parts := strings.Split(strings.Trim(u.Path, "/"), "/")
	n := len(parts)
	isInList := n >= 3 && parts[n-3] == "rest" || n >= 4 && parts[n-4] == "vo" && parts[n-2] == "async"
	if !isInList || !ids.ValidJob(parts[n-1]) {
		return prov.QName{}, false
	}
	return prov.JobID(parts[n-1]), true
}

var definitionName = lazyregexp.New(
	`^([a-z0-9-]+)\.v([0-9]+(?:\.[0-9]+){0,2}(?:-draft[0-9]+)?)(?:\.(?:[ugpcs]|ud|gd)\..+)?$`)

// nodeOf returns the node that a qualified name belongs to.
func nodeOf(q prov.QName) (node, bool) {
	switch q.Prefix {
	case "job":
		if entity, ok := parseRetraction(q.Local); ok {
			return nodeOfEntity(entity) // findTarget replaces it by the job that describes the retraction
		}
		job, _, _ := strings.Cut(q.Local, ".")
		return node{jobNode, job}, ids.ValidJob(job)
	case "ent":
		return nodeOfEntity(q.Local)
	case "data":
		hash, _ := strings.CutPrefix(q.Local, "sha256-")
		return node{contentNode, hash}, ids.ValidSHA256(hash)
	case "agt":
		return node{agentNode, q.Local}, true
	case "jdl":
		m := definitionName.FindStringSubmatch(q.Local)
		if m == nil {
			return node{}, false
		}
		valid := ids.ValidStoredName(m[1]) && ids.ValidStoredVersion(m[2])
		return node{definitionNode, prov.DefinitionID(m[1], m[2]).Local}, valid
	}
	return node{}, false
}

// parseRetraction returns the retracted entity, if a local name is that of a retraction.
func parseRetraction(local string) (string, bool) {
	m := retractionName.FindStringSubmatch(local)
	if m == nil {
		return "", false
	}
	return m[1], true
}

var retractionName = lazyregexp.New(`^retract\.[0-9]+\.(.+)$`)

// nodeOfEntity is nodeOf for the local name of an entity. Copies at sites and provenance documents belong to their
// job.
func nodeOfEntity(local string) (node, bool) {
	first, rest, _ := strings.Cut(local, ".")
	switch {
	case !ids.ValidJob(first):
		if _, _, ok := prov.ParseSoftwareID(local); ok {
			return node{softwareNode, local}, true
		}
		_, _, isOfProject := prov.ParseProjectFileID(local)
		return node{fileNode, local}, isOfProject || (first == "up" || first == "ext") && rest != ""
	case strings.HasPrefix(rest, "in.") || prov.ProvenanceID(first).Local == local:
		return node{jobNode, first}, true
	}
	return node{fileNode, local}, strings.HasPrefix(rest, "r.")
}

// splitDefinitionID returns name and version of the definition with a local name.
func splitDefinitionID(local string) (name, version string) {
	m := definitionName.FindStringSubmatch(local)
	return m[1], m[2]
}

// makerOf returns the job that made an entity, and the name of the result. It returns false for uploads and files
// from URLs.
func makerOf(local string) (job, result string, ok bool) {
	if len(local) <= ids.JobLen || !ids.ValidJob(local[:ids.JobLen]) {
		return "", "", false
	}
	rest, ok := strings.CutPrefix(local[ids.JobLen:], ".r.")
	if !ok {
		return "", "", false
	}
	result, err := unescapeLast(rest)
	return local[:ids.JobLen], result, err == nil
}

// unescapeLast unescapes the last part of a local name. Unlike a whole name, it may begin with a digit.
func unescapeLast(part string) (string, error) {
	if text, err := prov.Unescape(part); err == nil {
		return text, nil
	}
	text, err := prov.Unescape("a" + part)
	if err != nil {
		return "", err
	}
	return text[1:], nil
}

// memberSeparator is the escaped slash between a collection and the path of its member.
const memberSeparator = "_x2F_"

// collectionOf returns the collection that contains a file.
func collectionOf(local string) (collection string, ok bool) {
	collection, _, ok = strings.Cut(local, memberSeparator)
	if _, _, made := makerOf(local); !ok || !made {
		return "", false
	}
	return collection, true
}

// redactedID returns the id of a node that p may not read. It is always the same for p, different for each caller,
// and does not reveal the node.
func (s *Service) redactedID(p auth.Principal, n node) prov.QName {
	h := hmac.New(sha256.New, s.cfg.Secret)
	fmt.Fprintf(h, "%t %q %s", p.Anonymous, p.Name, n.qname())
	prefix := "ent"
	if n.kind == jobNode {
		prefix = "job"
	}
	return prov.QName{Prefix: prefix, Local: "redacted." + hex.EncodeToString(h.Sum(nil)[:16])}
}
