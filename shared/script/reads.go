package script

import (
	"bytes"
	"compress/flate"
	"io"
	"slices"
)

// Access is what a site has observed of one file that a script has received. The numbers are stored and signed.
type Access byte

// If the parts of a job disagree, the greater Access counts.
const (
	NotRead   Access = 0
	MaybeRead Access = 1
	Read      Access = 2
)

// NotReported is why reads were not observed if there is no report, as in some stored jobs.
const NotReported = "the site has not reported them"

// Reads has an Access for each path of an Index. Directories are NotRead.
type Reads []Access

// Encode returns one byte for each path, compressed with DEFLATE.
func (r Reads) Encode() []byte {
	plain := make([]byte, len(r))
	for i, access := range r {
		plain[i] = byte(access)
	}

	var encoded bytes.Buffer
	w, _ := flate.NewWriter(&encoded, flate.DefaultCompression) // the level is valid, and a Buffer cannot fail
	_, _ = w.Write(plain)
	_ = w.Close()
	return encoded.Bytes()
}

// EncodeWithin is Encode with a limit in bytes. To meet it, more and more runs of paths become MaybeRead, beginning with
// those in which the Access changes most often. So a lone file that was read, like the script, stays Read.
func (r Reads) EncodeWithin(limit int) (encoded []byte, isExact bool) {
	const runLength = 64

	encoded = r.Encode()
	isExact = len(encoded) <= limit
	coarse := slices.Clone(r)
	for allowed := runLength / 2; len(encoded) > limit && allowed >= 0; allowed-- {
		for run := range slices.Chunk(coarse, runLength) {
			if len(slices.Compact(slices.Clone(run))) > allowed {
				copy(run, slices.Repeat(Reads{MaybeRead}, runLength))
			}
		}
		encoded = coarse.Encode()
	}
	return encoded, isExact
}

// Reads is the reverse of Encode. If the report is missing or does not fit the index, all paths are MaybeRead.
func (index Index) Reads(encoded []byte) (reads Reads, ok bool) {
	plain, err := io.ReadAll(io.LimitReader(flate.NewReader(bytes.NewReader(encoded)), int64(len(index))+1))
	ok = err == nil && len(plain) == len(index)

	reads = make(Reads, len(index))
	for i := range reads {
		reads[i] = MaybeRead
		if ok && Access(plain[i]) <= Read {
			reads[i] = Access(plain[i])
		}
	}
	return reads, ok
}

// Add adds what another part of the same job has read.
func (r Reads) Add(other Reads) {
	for i := range r {
		r[i] = max(r[i], other[i])
	}
}

// Index returns the Index of the folder of a script that starts in a directory.
func (folder Folder) Index(directory string) Index {
	stored := make([]string, len(folder))
	for i, f := range folder {
		stored[i] = f.Path
	}
	return NewIndex(directory, stored)
}
