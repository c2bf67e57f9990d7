package prov

import (
	"encoding/binary"
	"hash/maphash"
	"slices"
	"time"
	"unique"
)

// packed is a statement as a graph keeps it: a row of varints, in which each text is its place in a dictionary. The
// graph of a job can have a million statements, and a Statement with its attributes is ten times as large.
type packed string

// dictionary has each text and each kind of value of a graph once.
type dictionary struct {
	texts     []string
	textIndex hashIndex // only pack needs it, and makes it if it is nil
	kinds     []unique.Handle[valueKind]
	kindIndex hashIndex
}

// hashIndex has the places of the items of a list, by their hashes. If a hash is taken, an item has the next free one.
// A map with the items as its keys would be several times as large.
type hashIndex map[uint32]int32

var seed = maphash.MakeSeed()

// find returns the place of an item, or else the key under which to add it.
func (index hashIndex) find(hash uint64, isAt func(place int32) bool) (place int32, key uint32, found bool) {
	for key = uint32(hash); ; key++ {
		if place, found = index[key]; !found || isAt(place) {
			return place, key, found
		}
	}
}

// appendPlace appends the place of an item in a list to b. It adds a new item to the list.
func appendPlace[T comparable](b []byte, list *[]T, index hashIndex, item T) []byte {
	place, key, found := index.find(maphash.Comparable(seed, item), func(i int32) bool { return (*list)[i] == item })
	if !found {
		place = int32(len(*list))
		index[key] = place
		*list = append(*list, item)
	}
	return binary.AppendUvarint(b, uint64(place))
}

// zeroTime is subtracted from the seconds of a time, so that a missing time needs one byte.
var zeroTime = time.Time{}.Unix()

// shrink frees the memory that is needed only for adding statements.
func (d *dictionary) shrink() { d.textIndex = nil }

func (d *dictionary) indexTexts() {
	d.textIndex = hashIndex{}
	for place, text := range d.texts {
		_, key, _ := d.textIndex.find(maphash.Comparable(seed, text), func(int32) bool { return false })
		d.textIndex[key] = int32(place)
	}
}

func (d *dictionary) pack(st *Statement) packed {
	if d.textIndex == nil {
		d.indexTexts()
	}
	b := d.appendName(make([]byte, 0, 64), st.ID)
	b = binary.AppendUvarint(b, uint64(len(st.Refs)))
	for _, q := range st.Refs {
		b = d.appendName(b, q)
	}
	for _, t := range st.times() {
		b = binary.AppendUvarint(b, uint64(t.Unix()-zeroTime))
		b = binary.AppendUvarint(b, uint64(t.Nanosecond()))
	}
	b = binary.AppendUvarint(b, uint64(len(st.Attrs)))
	for _, a := range st.Attrs {
		b = d.appendName(b, a.Name)
		b = appendPlace(b, &d.texts, d.textIndex, a.Value.text)
		b = appendPlace(b, &d.kinds, d.kindIndex, a.Value.kind)
	}
	return packed(b)
}

func (d *dictionary) appendName(b []byte, q QName) []byte {
	b = appendPlace(b, &d.texts, d.textIndex, q.Prefix)
	return appendPlace(b, &d.texts, d.textIndex, q.Local)
}

func (d *dictionary) unpack(k Kind, p packed) *Statement {
	st := new(Statement)
	d.unpackInto(st, k, p)
	return st
}

// unpackInto reuses the slices of st.
func (d *dictionary) unpackInto(st *Statement, k Kind, p packed) {
	st.Kind = k
	st.ID = d.nextName(&p)
	st.Refs = resize(st.Refs, p.next())
	for i := range st.Refs {
		st.Refs[i] = d.nextName(&p)
	}
	st.Time = p.nextTime()
	st.End = p.nextTime()
	st.Attrs = resize(st.Attrs, p.next())
	for i := range st.Attrs {
		a := &st.Attrs[i]
		a.Name = d.nextName(&p)
		a.Value.text = d.texts[p.next()]
		a.Value.kind = d.kinds[p.next()]
	}
}

func resize[T any](list []T, n uint64) []T { return slices.Grow(list[:0], int(n))[:n] }

// id returns the ID of a statement without unpacking the rest.
func (d *dictionary) id(p packed) QName { return d.nextName(&p) }

func (d *dictionary) nextName(p *packed) QName {
	prefix := d.texts[p.next()]
	return QName{prefix, d.texts[p.next()]}
}

// next removes the first number, and returns it.
func (p *packed) next() uint64 {
	n, size := binary.Uvarint([]byte((*p)[:min(len(*p), binary.MaxVarintLen64)]))
	*p = (*p)[size:]
	return n
}

func (p *packed) nextTime() time.Time {
	seconds := int64(p.next()) + zeroTime
	return time.Unix(seconds, int64(p.next())).UTC()
}
