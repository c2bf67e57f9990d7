package sweeps

import (
	"encoding/binary"
	"encoding/json"
	"iter"
	"strconv"
)

// cells are the items of a row, packed into one string. A number needs a few bytes there, and 150 as an item.
//
// Each item is a piece. It has either only the text, or a piece for each field. A piece begins with a varint: its
// length, and in the lowest bit whether it has further pieces.
type cells string

func pack(items ...item) cells {
	var packed []byte
	for _, it := range items {
		packed = appendItem(packed, it)
	}
	return cells(packed)
}

func appendItem(packed []byte, it item) []byte {
	if it == (item{Text: it.Text}) {
		return appendPiece(packed, it.Text, 0)
	}
	var fields []byte
	for _, text := range it.texts() {
		fields = appendPiece(fields, *text, 0)
	}
	fields = appendPiece(fields, strconv.FormatInt(it.Size, 10), 0)
	fields = appendPiece(fields, strconv.FormatUint(uint64(it.Row), 10), 0)
	if it.IsFolder {
		fields = appendPiece(fields, "", 0)
	}
	return appendPiece(packed, string(fields), 1)
}

func (it *item) texts() [9]*string {
	return [...]*string{
		&it.Text, &it.URL, &it.Path, &it.SHA256, &it.ContentType, &it.Sweep, &it.Result, &it.Gathers, &it.KeyPortal,
	}
}

func appendPiece(packed []byte, text string, bit uint64) []byte {
	return append(binary.AppendUvarint(packed, uint64(len(text))<<1|bit), text...)
}

// cut removes the first piece.
func (c *cells) cut() (piece cells, hasFields bool) {
	head, n := binary.Uvarint([]byte((*c)[:min(len(*c), binary.MaxVarintLen32)]))
	end := n + int(head>>1)
	piece, *c = (*c)[n:end], (*c)[end:]
	return piece, head&1 == 1
}

// cutItem removes the first item.
func (c *cells) cutItem() (it item) {
	fields, hasFields := c.cut()
	if !hasFields {
		return item{Text: string(fields)}
	}
	next := func() string {
		piece, _ := fields.cut()
		return string(piece)
	}
	for _, text := range it.texts() {
		*text = next()
	}
	it.Size, _ = strconv.ParseInt(next(), 10, 64)
	row, _ := strconv.ParseUint(next(), 10, 32)
	it.Row, it.IsFolder = uint32(row), fields != ""
	return it
}

// at returns the item in a column. After the last column, that is the zero item.
func (c cells) at(column int) item {
	for range column {
		c.cut()
	}
	if c == "" {
		return item{}
	}
	return c.cutItem()
}

// all iterates over the columns and their items.
func (c cells) all() iter.Seq2[int, item] {
	return func(yield func(int, item) bool) {
		for column, rest := 0, c; rest != "" && yield(column, rest.cutItem()); column++ {
		}
	}
}

func (c cells) items() []item {
	items := []item{}
	for _, it := range c.all() {
		items = append(items, it)
	}
	return items
}

// size returns the sum of the sizes of the items.
func (c cells) size() (bytes int) {
	for _, it := range c.all() {
		bytes += it.size()
	}
	return bytes
}

// equal is equalItems for cells.
func (c cells) equal(other cells) bool { return c == other || equalItems(c.items(), other.items()) }

// MarshalJSON returns an array of items.
func (c cells) MarshalJSON() ([]byte, error) { return json.Marshal(c.items()) }

// UnmarshalJSON reads an array of items.
func (c *cells) UnmarshalJSON(data []byte) error {
	var items []item
	err := json.Unmarshal(data, &items)
	*c = pack(items...)
	return err
}
