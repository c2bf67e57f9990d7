// Package opus converts between job definitions and the job descriptions of OPUS: VOTables with a bash script.
// Each format has things that the other lacks, so both directions return a report of what was left out or changed.
package opus

import (
	_ "embed"
	"encoding/xml"
	"fmt"
)

// Files of an imported definition.
const (
	scriptFile = "script.sh" // the script of OPUS
	runnerFile = "run.sh"
)

//go:embed run.sh
var runner []byte

// Values with a meaning in OPUS.
const (
	descriptionType = "voprov:ActivityDescription"
	optional        = "no_query"
	fileType        = "application/octet-stream" // the xtype of a parameter that is a file
	uploadURL       = "file://$ID"
)

type votable struct {
	XMLName   xml.Name `xml:"VOTABLE"`
	Namespace string   `xml:"xmlns,attr"`
	Version   string   `xml:"version,attr"`
	Resources []group  `xml:"RESOURCE"`
}

// group is a RESOURCE or a GROUP.
type group struct {
	Name        string                       `xml:"name,attr"`
	Type        string                       `xml:"type,attr,omitempty"`
	UType       string                       `xml:"utype,attr,omitempty"`
	Description string                       `xml:"DESCRIPTION,omitempty"`
	Params      []param                      `xml:"PARAM"`
	Groups      []group                      `xml:"GROUP"`
	Others      []struct{ XMLName xml.Name } `xml:",any"`
}

type param struct {
	Name        string  `xml:"name,attr"`
	Value       string  `xml:"value,attr"`
	Datatype    string  `xml:"datatype,attr"`
	ArraySize   string  `xml:"arraysize,attr,omitempty"`
	XType       string  `xml:"xtype,attr,omitempty"`
	Type        string  `xml:"type,attr,omitempty"`
	Unit        string  `xml:"unit,attr,omitempty"`
	UCD         string  `xml:"ucd,attr,omitempty"`
	UType       string  `xml:"utype,attr,omitempty"`
	Description string  `xml:"DESCRIPTION,omitempty"`
	Values      *values `xml:"VALUES"`
}

type values struct {
	Min     *value  `xml:"MIN"`
	Max     *value  `xml:"MAX"`
	Options []value `xml:"OPTION"`
}

type value struct {
	Text string `xml:"value,attr"`
}

// param returns the PARAM with a name, or an empty one.
func (g group) param(name string) param {
	for _, p := range g.Params {
		if p.Name == name {
			return p
		}
	}
	return param{}
}

// group returns the GROUP with a name, or an empty one.
func (g group) group(name string) group {
	for _, inner := range g.Groups {
		if inner.Name == name {
			return inner
		}
	}
	return group{}
}

// Report has one line for each thing that could not be converted as it is.
type Report []string

func (r *Report) add(format string, args ...any) { *r = append(*r, fmt.Sprintf(format, args...)) }
