package coordtest

import (
	"testing/fstest"

	"consort/coordinator"
	"consort/coordinator/definitions"
)

// cutout takes files of an archive by their identifier, and has a parameter of each kind.
const cutout = `format = 2
name = "cutout"
version = "1"
title = "Cutout & more"
run.command = ["/bin/true"]
input = [
  { name = "image", from = ["id"], url = "https://Archive.example:443/get?ID={ID}&band=r" },
  { name = "notes", required = false, content_type = ["text/plain"] },
  { name = "mask", required = false, from = ["upload"], usage = "Setup" },
  { name = "flat", required = false, from = ["url"], usage = "Calibration" },
]
parameter = [
  { name = "radius", type = "double", default = 1.5, min = 0.1, max = 60, unit = "arcmin", ucd = "phys.angSize" },
  { name = "centre", type = "double", arraysize = "2", xtype = "point", unit = "deg", required = false },
  { name = "number", type = "int", default = 1 },
  { name = "smooth", type = "boolean", default = false },
  { name = "kernel", default = "std", options = [{ value = "std" }, { value = "wide", title = "for <faint> ones" }] },
  { name = "title", default = "untitled" },
  { name = "password", secret = true, required = false },
]
output = [{ name = "answer", main = true, file = "answer.txt" }]
`

// WithCutout is an option of New. It adds the definition cutout.
func WithCutout(c *coordinator.Config) {
	files := fstest.MapFS{"cutout/definition.toml": &fstest.MapFile{Data: []byte(cutout)}}
	c.Definitions = append(c.Definitions, definitions.Folder{Name: "cutout", FS: files})
}
