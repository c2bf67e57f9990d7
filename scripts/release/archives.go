package main

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"io"
	"io/fs"
)

// fileName returns the name of a release's file for the platform of a program, without its ending.
func (r *release) fileName(p program) string {
	return p.name + "-" + r.version.pkg + "-" + p.platform
}

// writeArchive writes the archive of a platform. It has one folder, which has the name of the archive.
func (r *release) writeArchive(client program, files []file) error {
	name := r.fileName(client)
	files = below(name, files)
	if client.system() == "windows" {
		return r.write(name+".zip", func(w io.Writer) error { return r.writeZip(w, files) })
	}
	return r.write(name+".tar.gz", content(gzipped(r.tarOf(files))))
}

func (r *release) writeZip(w io.Writer, files []file) error {
	archive := zip.NewWriter(w)
	for _, f := range files {
		header := &zip.FileHeader{Name: f.path, Method: zip.Deflate, Modified: r.version.time}
		header.SetMode(f.mode)
		entry, err := archive.CreateHeader(header)
		if err != nil {
			return err
		}
		if _, err := entry.Write(f.data); err != nil {
			return err
		}
	}
	return archive.Close()
}

// tarOf returns the files and their folders as a tar file.
func (r *release) tarOf(files []file) []byte {
	var data bytes.Buffer
	archive := tar.NewWriter(&data)
	for _, f := range withFolders(files) {
		header := &tar.Header{Name: f.path, Mode: int64(f.mode.Perm()), ModTime: r.version.time, Uid: f.owner, Gid: f.owner}
		switch f.mode.Type() {
		case fs.ModeDir:
			header.Name += "/"
		case fs.ModeSymlink:
			header.Typeflag, header.Linkname = tar.TypeSymlink, string(f.data)
		default:
			header.Size = int64(len(f.data))
		}
		must(archive.WriteHeader(header))
		must(content(f.data[:header.Size])(archive))
	}
	must(archive.Close())
	return data.Bytes()
}

func gzipped(data []byte) []byte {
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	must(content(data)(w))
	must(w.Close())
	return packed.Bytes()
}

// must is for steps that only write to memory, where an error is a mistake in this program.
func must(err error) {
	if err != nil {
		panic(err)
	}
}
