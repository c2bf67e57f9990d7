package preview

import (
	"bytes"
	"errors"

	"consort/shared/table"
)

// TableFormat is the format of a table.
type TableFormat string

// Formats that a Conversion reads, and the one that it writes.
const (
	TextTable  TableFormat = "text"
	FixedTable TableFormat = "fixed"
	VOTable    TableFormat = "votable"
)

// Formats that only TOPCAT reads, by its names for them.
const (
	IPAC    TableFormat = "ipac"
	Parquet TableFormat = "parquet"
	Feather TableFormat = "feather"
	CDF     TableFormat = "cdf"
)

const notForTOPCAT = ", so the file cannot be sent to it. It reads tables in FITS, VOTable, ECSV and Parquet."

// binaryTables has the formats of tables whose rows are not shown, by their first bytes.
var binaryTables = map[string]Preview{
	"PAR1":             {TableFormat: Parquet},
	"FEA1":             {TableFormat: Feather},
	"\xcd\xf3\x00\x01": {TableFormat: CDF},
	"\xcd\xf2\x60\x02": {TableFormat: CDF},
	"\x89HDF":          {Note: "TOPCAT does not read HDF5" + notForTOPCAT},
	"ARRO":             {Note: "TOPCAT does not read Arrow, or version 2 of Feather" + notForTOPCAT},
}

func previewBinary(head []byte) *Preview {
	p := binaryTables[string(head[:min(len(head), 4)])]
	return &p
}

// findTextTable returns the format of a text that begins as a table, as catalogues and spectra in .dat and .txt do, or
// "". A table without rules needs numbers, so that a log is none.
func findTextTable(in *input) (format TableFormat, isSpectrum bool) {
	head, err := in.head(maxText)
	if err != nil {
		return "", false
	}
	if table.IsIPAC(head) {
		return IPAC, false
	}
	if int64(len(head)) < in.file.Size {
		head = head[:bytes.LastIndexAny(head, "\r\n")+1]
	}

	fixed, err := table.NewFixedReader(bytes.NewReader(head), in.hold)
	isFixed := err == nil && beginsAsTable(fixed) != nil
	if isFixed && fixed.Format == table.Ruled {
		return FixedTable, false
	}
	if r, err := table.NewReader(in.beginning(maxText), table.Options{Hold: in.hold}); err == nil {
		if t := beginsAsTable(r); t != nil {
			return TextTable, t.isSpectrum(r.Columns)
		}
	}
	if isFixed {
		return FixedTable, false
	}
	return "", false
}

// beginsAsTable returns the first rows, or nil if they do not look like a table.
func beginsAsTable(r *table.Reader) *Table {
	if len(r.Columns) < 2 {
		return nil
	}
	t, free := newTable(r), room(maxTables)
	if ragged, err := t.fill(r, &free, 100, false); ragged != nil || err != nil && !errors.Is(err, errLimit) {
		return nil
	}
	numeric := 0
	for _, c := range r.Columns {
		if c.Numeric {
			numeric++
		}
	}
	if r.Format == table.Ruled || len(t.Rows) > 1 && 2*numeric >= len(r.Columns) {
		return t
	}
	return nil
}
