package rocrate

import (
	"archive/zip"
	"bufio"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"hash"
	"io"
)

// writeZip writes documents and files first, and the metadata last, because they contain the hashes of the documents.
func (p *plan) writeZip(w io.Writer) error {
	z := zip.NewWriter(w)
	for i := range p.documents {
		if err := p.writeDocument(z, &p.documents[i], p.Documents[i].Write); err != nil {
			return err
		}
	}

	for _, f := range p.files {
		if err := p.writeFile(z, f); err != nil {
			return err
		}
	}
	for _, d := range p.folders {
		if err := p.writeFolder(z, d); err != nil {
			return err
		}
	}

	entry, err := p.createEntry(z, "ro-crate-metadata.json", zip.Deflate)
	if err != nil {
		return err
	}
	out := bufio.NewWriterSize(entry, 1<<16)
	if err := p.writeMetadata(out); err != nil {
		return err
	}
	if err := out.Flush(); err != nil {
		return fmt.Errorf("writing the metadata: %w", err)
	}
	return z.Close()
}

func (p *plan) createEntry(z *zip.Writer, path string, method uint16) (io.Writer, error) {
	entry, err := z.CreateHeader(&zip.FileHeader{Name: path, Method: method, Modified: p.time})
	if err != nil {
		return nil, fmt.Errorf("beginning %q: %w", path, err)
	}
	return entry, nil
}

// hashingWriter computes size and hash of what is written.
type hashingWriter struct {
	out  io.Writer
	sum  hash.Hash
	size int64
}

func (c *hashingWriter) Write(b []byte) (int, error) {
	n, err := c.out.Write(b)
	c.sum.Write(b[:n])
	c.size += int64(n)
	return n, err
}

func (c *hashingWriter) sha256() string { return hex.EncodeToString(c.sum.Sum(nil)) }

func (p *plan) writeDocument(z *zip.Writer, f *file, write func(io.Writer) error) error {
	entry, err := p.createEntry(z, f.path, zip.Deflate)
	if err != nil {
		return err
	}
	c := &hashingWriter{out: entry, sum: sha256.New()}
	if err := write(c); err != nil {
		return fmt.Errorf("writing %q: %w", f.path, err)
	}
	f.sha256, f.size = c.sha256(), &c.size
	return nil
}

// writeFolder writes a collection. Its folder is there even if it is empty.
func (p *plan) writeFolder(z *zip.Writer, d folder) error {
	if d.path != "" {
		if _, err := p.createEntry(z, d.path, zip.Store); err != nil {
			return err
		}
	}
	for _, f := range d.files {
		if err := p.writeFile(z, f); err != nil {
			return err
		}
	}
	return nil
}

// writeFile writes a file without compression, because most data are compressed already. It does nothing if the file
// should not be in the zip file.
func (p *plan) writeFile(z *zip.Writer, f file) error {
	if f.path == "" {
		return nil
	}
	in, err := p.Open(f.result, f.member)
	if err != nil {
		return fmt.Errorf("opening %q: %w", f.path, err)
	}
	defer in.Close()
	entry, err := p.createEntry(z, f.path, zip.Store)
	if err != nil {
		return err
	}
	c := &hashingWriter{out: entry, sum: sha256.New()}
	if _, err := io.Copy(c, in); err != nil {
		return fmt.Errorf("packing %q: %w", f.path, err)
	}
	if f.size != nil && *f.size != c.size {
		return fmt.Errorf("packing %q: %w: %d bytes instead of %d", f.path, ErrContent, c.size, *f.size)
	}
	if f.sha256 != "" && f.sha256 != c.sha256() {
		return fmt.Errorf("packing %q: %w: the SHA-256 differs", f.path, ErrContent)
	}
	return nil
}
