package userapi

// ResultTable is the response to GET /api/v1/jobs/{id}/results/{result}/table.
type ResultTable struct {
	Columns []TableColumn `json:"columns"`
	Notes   []string      `json:"notes,omitempty"` // what was skipped or is in doubt
	Rows    [][]string    `json:"rows"`            // a cell without a value is empty
}

// TableColumn is a column of a ResultTable.
type TableColumn struct {
	Name        string `json:"name"` // col1, col2, … if the file has none
	Type        string `json:"type"` // text, whole or number
	Unit        string `json:"unit,omitempty"`
	Description string `json:"description,omitempty"`
}
