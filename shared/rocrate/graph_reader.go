package rocrate

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"strings"
)

// maxWaiting limits the memory for entities that were read before their turn.
const maxWaiting = 512 << 20

var (
	errNoGraph = errors.New(`the metadata must be one JSON object with one "@graph", a list of entities ` +
		`that each have an "@id"`)
	errLargeMetadata = errors.New("an entity in the metadata is too large, or too many entities were added or " +
		"reordered after the export")
)

// graphReader reads the entities of ro-crate-metadata.json, which may come from anybody. A large study has millions of
// entities, so the reader keeps only those that it passes while it looks for another one.
type graphReader struct {
	context      any
	hasOtherKeys bool // than @context and @graph

	source  *limitedJSON
	decoder *json.Decoder
	isAtEnd bool

	waiting      map[string][][]byte // by id, as JSON
	order        []string            // the ids of all entities that have waited
	waitingBytes int
	taken        map[uint64]bool // hashes of ids
	seed         maphash.Seed
}

// newGraphReader refuses an entity with more than about maxValues values.
func newGraphReader(from io.Reader, maxValues int) *graphReader {
	const byteOrderMark = "\ufeff"
	buffered := bufio.NewReader(from)
	if start, _ := buffered.Peek(len(byteOrderMark)); string(start) == byteOrderMark {
		_, _ = buffered.Discard(len(byteOrderMark)) // Peek has read these bytes
	}

	source := &limitedJSON{from: buffered, maxValues: maxValues}
	decoder := json.NewDecoder(source)
	decoder.UseNumber()
	return &graphReader{
		source: source, decoder: decoder,
		waiting: map[string][][]byte{}, taken: map[uint64]bool{}, seed: maphash.MakeSeed(),
	}
}

// begin reads up to the first entity.
func (r *graphReader) begin() error {
	if err := r.expect('{'); err != nil {
		return err
	}
	if _, err := r.findGraph(); err != nil {
		return err
	}
	return r.expect('[')
}

// end reads what follows the last entity.
func (r *graphReader) end() error {
	if err := r.expect(']'); err != nil {
		return err
	}
	hasSecond, err := r.findGraph()
	if err != nil {
		return err
	}
	if hasSecond {
		return errNoGraph
	}

	if err := r.expect('}'); err != nil {
		return err
	}
	if _, err := r.decoder.Token(); err != io.EOF {
		return errNoGraph
	}
	return nil
}

func (r *graphReader) expect(delimiter json.Delim) error {
	token, err := r.decoder.Token()
	if err != nil {
		return fmt.Errorf("read its JSON: %w", err)
	}
	if token != delimiter {
		return errNoGraph
	}
	return nil
}

// findGraph reads the members of the document up to the key @graph, or to its end.
func (r *graphReader) findGraph() (found bool, err error) {
	for r.decoder.More() {
		key, err := r.decoder.Token()
		if err != nil {
			return false, fmt.Errorf("read its JSON: %w", err)
		}
		if key == "@graph" {
			return true, nil
		}

		var member any
		if err := r.decode(&member); err != nil {
			return false, err
		}
		if key == "@context" {
			r.context = member
		} else {
			r.hasOtherKeys = true
		}
	}
	return false, nil
}

func (r *graphReader) decode(into any) error {
	r.source.reset()
	if err := r.decoder.Decode(into); err != nil {
		return fmt.Errorf("read its JSON: %w", err)
	}
	return nil
}

// plainID returns an id in the form in which ids are compared. RO-Crate recommends a final slash for a dataset, and
// libraries add one when they save a crate.
func plainID(id string) string { return strings.TrimRight(id, "/") }

// next returns the next entity of the file, or nil at its end.
func (r *graphReader) next() (entity, error) {
	if r.isAtEnd {
		return nil, nil
	}
	if !r.decoder.More() {
		r.isAtEnd = true
		return nil, r.end()
	}

	var e entity
	if err := r.decode(&e); err != nil {
		return nil, err
	}
	id, hasID := e["@id"].(string)
	if !hasID {
		return nil, errNoGraph
	}
	e["@id"] = plainID(id)
	return e, nil
}

// take removes the entity with an id from the graph. It returns nil if there is no such entity.
func (r *graphReader) take(id string) (entity, error) {
	id = plainID(id)
	r.taken[maphash.String(r.seed, id)] = true
	if len(r.waiting[id]) > 0 {
		return r.takeWaiting(id)
	}

	for {
		e, err := r.next()
		if e == nil || e.id() == id {
			return e, err
		}
		if err := r.keep(e); err != nil {
			return nil, err
		}
	}
}

func (r *graphReader) keep(e entity) error {
	const overhead = 150 // of an entry in waiting and order
	text, err := json.Marshal(e)
	if err != nil {
		return err
	}

	r.waitingBytes += len(text) + len(e.id()) + overhead
	if r.waitingBytes > maxWaiting {
		return errLargeMetadata
	}
	r.waiting[e.id()] = append(r.waiting[e.id()], text)
	r.order = append(r.order, e.id())
	return nil
}

func (r *graphReader) takeWaiting(id string) (e entity, err error) {
	decoder := json.NewDecoder(bytes.NewReader(r.waiting[id][0]))
	decoder.UseNumber()
	r.waiting[id] = r.waiting[id][1:]
	err = decoder.Decode(&e)
	return e, err
}

// takeAny removes the first entity that is left, or returns nil. A second entity with an id that take was asked for
// is an error, because readers of JSON-LD merge the two.
func (r *graphReader) takeAny() (e entity, err error) {
	for len(r.order) > 0 && len(r.waiting[r.order[0]]) == 0 {
		r.order = r.order[1:]
	}
	if len(r.order) > 0 {
		e, err = r.takeWaiting(r.order[0])
	} else {
		e, err = r.next()
	}

	if e != nil && r.taken[maphash.String(r.seed, e.id())] {
		return nil, fmt.Errorf("the metadata describes the entity %.200q twice", e.id())
	}
	return e, err
}

// limitedJSON limits the bytes and the values between two calls of reset, because a decoded value needs much more
// memory than its text. It counts commas and brackets outside strings.
type limitedJSON struct {
	from      io.Reader
	maxValues int

	bytes, values       int
	inString, isEscaped bool
}

func (l *limitedJSON) reset() {
	l.bytes = 0
	l.values = 0
}

func (l *limitedJSON) Read(p []byte) (int, error) {
	const bytesPerValue, readAhead = 400, 64 << 10
	if l.values > l.maxValues || l.bytes/bytesPerValue > l.maxValues {
		return 0, errLargeMetadata
	}

	n, err := l.from.Read(p[:min(len(p), readAhead)])
	l.bytes += n
	for _, c := range p[:n] {
		switch {
		case l.isEscaped:
			l.isEscaped = false
		case c == '\\':
			l.isEscaped = true
		case c == '"':
			l.inString = !l.inString
		case l.inString:
		case c == ',' || c == '{' || c == '[':
			l.values++
		}
	}
	return n, err
}
