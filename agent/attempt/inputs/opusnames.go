package inputs

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"path"
	"strconv"
	"strings"

	"golang.org/x/text/unicode/norm"

	"consort/shared/definition"
	"consort/shared/lazyregexp"
)

// opusNames gives the input files of an imported code the names that OPUS 0.6 and later give them.
type opusNames struct {
	prefix string          // definition.Opus.InputPrefix
	stored map[string]bool // the names that OPUS would have in the job's folder of uploads
	given  map[string]bool
}

// of returns the name for a file of an input. It must be called in the order of the lease.
func (n opusNames) of(in *input, name string) string {
	if n.prefix == "" || !in.def.InWorkFolder() {
		return name
	}
	if !in.IsResult && in.FormerID == "" { // OPUS has named the others already
		name = n.store(in, name)
	}
	if n.prefix == definition.PrefixInput {
		return "input_" + name
	}
	start := opusID(in) + "_"
	name = start + strings.TrimPrefix(name, start)

	free, ending := name, path.Ext(name) // a list can name one file twice
	for number := 1; n.given[free]; number++ {
		free = strings.TrimSuffix(name, ending) + "_" + strconv.Itoa(number) + ending
	}
	n.given[free] = true
	return free
}

// store returns the name under which OPUS would store an upload or a download.
func (n opusNames) store(in *input, name string) string {
	if in.URL == "" && in.ListSize == 0 {
		name = opusUploadName(name)
	}
	free := name
	for number := 1; n.stored[free]; number++ {
		free = strconv.Itoa(number) + "_" + name
	}
	n.stored[free] = true
	return free
}

var (
	notInUploadName = lazyregexp.New(`[^a-zA-Z0-9_.\s-]`)
	separators      = lazyregexp.New(`[\s-]+`)
)

// opusUploadName changes the name of an upload as the web framework of OPUS does: "Été (1).txt" becomes "Ete-1.txt".
func opusUploadName(name string) string {
	name = notInUploadName.ReplaceAllString(norm.NFKD.String(name), "")
	name = separators.ReplaceAllString(name, "-")
	return cmp.Or(strings.Trim(name, ".-"), "empty")
}

// opusIDLength is the number of hexadecimal digits of an id in OPUS.
const opusIDLength = 6

// opusID returns the id that a file had in OPUS, or else one of the same form. Scripts cut names at dots and underscores,
// so it has neither. It follows from the content, so that a repeated job sees the same names.
func opusID(in *input) string {
	if in.FormerID != "" {
		return in.FormerID
	}
	ofURL := sha256.Sum256([]byte(in.URL)) // data at the site are not hashed
	return cmp.Or(in.SHA256, in.transfer.SHA256, hex.EncodeToString(ofURL[:]))[:opusIDLength]
}
