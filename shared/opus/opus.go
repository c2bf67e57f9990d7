// Package opus converts between job definitions and the job descriptions of OPUS: VOTables with a bash script.
// Each format has things that the other lacks, so both directions return a report of what was left out or changed.
package opus

import (
	"bytes"
	_ "embed"
	"encoding/xml"
	"errors"
	"fmt"
	"slices"

	"consort/shared/xmltext"
)

// Files of an imported definition.
const (
	ScriptFile      = "script.sh"    // the script of OPUS
	DescriptionFile = "opus_vot.xml" // the job description, unchanged
	runnerFile      = "run.sh"
)

// Limits of an import.
const (
	MaxDescription = 1 << 20 // bytes
	maxFields      = 1000    // parameters, inputs or results
)

//go:embed run.sh
var runner []byte

// Values with a meaning in OPUS.
const (
	descriptionType = "voprov:ActivityDescription"
	optional        = "no_query"
	fileType        = "application/octet-stream" // the xtype of a parameter that is a file
	uploadURL       = "file://$ID"

	parametersGroup = "InputParams"
	usedGroup       = "Used"
	generatedGroup  = "Generated"
)

type votable struct {
	XMLName   xml.Name `xml:"VOTABLE"`
	Namespace string   `xml:"xmlns,attr"`
	Version   string   `xml:"version,attr"`
	Resources []group  `xml:"RESOURCE"`
}

// group is a RESOURCE or a GROUP.
type group struct {
	Name        string  `xml:"name,attr"`
	Type        string  `xml:"type,attr,omitempty"`
	UType       string  `xml:"utype,attr,omitempty"`
	Description string  `xml:"DESCRIPTION,omitempty"`
	Params      []param `xml:"PARAM"`
	Groups      []group `xml:"GROUP"`
	Link        *link   `xml:"LINK"`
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
	Link        *link   `xml:"LINK"`
}

type link struct {
	Href string `xml:"href,attr"`
}

type values struct {
	Min     *value  `xml:"MIN"`
	Max     *value  `xml:"MAX"`
	Options []value `xml:"OPTION"`
}

type value struct {
	Text string `xml:"value,attr"`
}

// readJob returns the RESOURCE of a job description, in the layout that OPUS writes today.
func readJob(description []byte) (group, error) {
	var doc votable
	if err := xmltext.Unmarshal(bytes.NewReader(description), MaxDescription, &doc); err != nil {
		return group{}, fmt.Errorf("read the job description, which must be a VOTable: %w", err)
	}
	if len(doc.Resources) != 1 || doc.Resources[0].UType != descriptionType {
		return group{}, errors.New("this is not an OPUS job description: it needs one RESOURCE of utype " +
			descriptionType)
	}

	job := doc.Resources[0]
	job.linkAsParam("doculink")
	for i := range job.Groups {
		g := &job.Groups[i]
		if len(g.Params)+len(g.Groups) > maxFields {
			return group{}, fmt.Errorf("the group %.60q has more than %d entries", g.Name, maxFields)
		}
		if g.Name == usedGroup || g.Name == generatedGroup {
			g.filesAsGroups()
		}
		g.Params = lastOfEach(g.Params, func(p param) string { return p.Name })
		g.Groups = lastOfEach(g.Groups, func(g group) string { return g.Name })
	}
	return job, nil
}

// filesAsGroups converts the first layout of OPUS, in which an input or a result is a PARAM.
func (g *group) filesAsGroups() {
	for _, p := range g.Params {
		g.Groups = append(g.Groups, group{Name: p.Name, Description: p.Description, Link: p.Link, Params: []param{
			{Name: "default", Value: p.Value}, {Name: "content_type", Value: p.XType},
		}})
	}
	g.Params = nil
	for i := range g.Groups {
		g.Groups[i].linkAsParam("url")
	}
}

func (g *group) linkAsParam(name string) {
	if g.Link != nil && g.param(name).Name == "" {
		g.Params = append(g.Params, param{Name: name, Value: g.Link.Href})
	}
}

// lastOfEach returns a list in which a later entry has replaced an earlier one with the same name, as in OPUS.
func lastOfEach[T any](list []T, name func(T) string) (kept []T) {
	for _, e := range list {
		if i := slices.IndexFunc(kept, func(k T) bool { return name(k) == name(e) }); i >= 0 {
			kept[i] = e
		} else {
			kept = append(kept, e)
		}
	}
	return kept
}

// names returns the names of all that a group contains.
func (g group) names() (all []string) {
	for _, p := range g.Params {
		all = append(all, p.Name)
	}
	for _, inner := range g.Groups {
		all = append(all, inner.Name)
	}
	return all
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
