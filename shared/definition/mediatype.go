package definition

import (
	"path"
	"strings"
)

// AnyType is the media type of a file whose kind is not known.
const AnyType = "application/octet-stream"

// endings has the endings of files by media type. The table of the system is not used, because it differs between sites
// and lacks the formats of astronomy.
var endings = map[string]string{
	"application/fits":               "fits fit fts fz",
	"application/x-votable+xml":      "vot votable",
	"application/x-hdf5":             "h5 hdf5",
	"application/x-netcdf":           "nc",
	"application/x-asdf":             "asdf",
	"application/vnd.apache.parquet": "parquet",
	"application/x-ipynb+json":       "ipynb",
	"application/json":               "json",
	"application/xml":                "xml",
	"application/yaml":               "yaml yml",
	"application/toml":               "toml",
	"application/pdf":                "pdf",
	"application/postscript":         "ps eps",
	"application/zip":                "zip",
	"application/x-tar":              "tar",
	"application/gzip":               "gz tgz",
	"application/x-bzip2":            "bz2",
	"application/x-xz":               "xz",
	"application/zstd":               "zst",
	"text/csv":                       "csv",
	"text/tab-separated-values":      "tsv",
	"text/plain":                     "txt log ecsv reg tex",
	"text/markdown":                  "md",
	"text/html":                      "html htm",
	"image/png":                      "png",
	"image/jpeg":                     "jpg jpeg",
	"image/gif":                      "gif",
	"image/svg+xml":                  "svg",
	"image/tiff":                     "tif tiff",
	"image/webp":                     "webp",
	"video/mp4":                      "mp4",
	"video/webm":                     "webm",
}

var typeByEnding = func() map[string]string {
	types := map[string]string{}
	for mediaType, list := range endings {
		for ending := range strings.FieldsSeq(list) {
			types["."+ending] = mediaType
		}
	}
	return types
}()

// TypeByEnding returns the media type that the ending of a file stands for, or "".
func TypeByEnding(file string) string { return typeByEnding[strings.ToLower(path.Ext(file))] }

// TypeOf returns the media type of a file of the output: the declared one, or else that of the file's ending.
func (o *Output) TypeOf(file string) string {
	if known := TypeByEnding(file); known != "" && o.TypeByEnding {
		return known
	}
	return o.ContentType
}
