package coordtest

import (
	"testing/fstest"

	"consort/coordinator"
	"consort/coordinator/definitions"
)

const fit = `format = 2
name = "fit"
version = "1"
title = "Fit"
run.command = ["/bin/true"]
parameter = [
  { name = "guess", type = "double", default = 1, unit = "d", ucd = "time.period", description = "First guess" },
  { name = "target", default = "Sun" },
]

[[output]]
name = "answer"
main = true
file = "answer.txt"
values = true
value = [{ name = "period", unit = "d", ucd = "time.period", description = "Best period" }]

[[output]]
name = "catalogue"
file = "catalogue.*"
multiplicity = "0..1"

[[output]]
name = "plots"
file = "plots/*"
multiplicity = "*"
`

// WithFit adds the definition fit, whose MainOutput has values. It also has catalogue, and the collection plots.
func WithFit(c *coordinator.Config) {
	c.Definitions = append(c.Definitions,
		definitions.Folder{Name: "fit", FS: fstest.MapFS{"definition.toml": {Data: []byte(fit)}}})
}
