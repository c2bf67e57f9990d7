package rocrate

// Citation is what its authors state about a crate. Nobody signs it.
type Citation struct {
	Title    string   `json:"title,omitempty"`
	Authors  []Author `json:"authors,omitempty"`
	Licences []string `json:"licences,omitempty"` // SPDX identifiers or URLs
}

// Author is a person or an organisation.
type Author struct {
	Name string `json:"name"`
}
