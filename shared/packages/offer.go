package packages

import (
	"cmp"
	"fmt"

	"consort/shared/config"
)

// AsSoftware is the name under which a site reports the environment among the software of an attempt. The version is
// Environment.ID. The blank keeps it apart from the names in definitions.
const AsSoftware = "locked packages"

// Offer is what a site installs.
type Offer struct {
	Platform string `json:"platform"`
	Glibc    string `json:"glibc,omitempty"` // empty: it has another C library
	Images   bool   `json:"images,omitempty"`
	MaxBytes int64  `json:"maxBytes"`
	MaxFiles int64  `json:"maxFiles"`
}

// Refusal returns why a site does not install a lock, or "". Both may be nil.
func (o *Offer) Refusal(l *Lock) string {
	if l == nil {
		return ""
	}
	if o == nil {
		return "it does not install packages for codes; its administrator can add [packages] to the site's policy"
	}
	switch e := l.For(o.Platform); {
	case e == nil:
		return fmt.Sprintf("its platform is %.20s, but the code has packages only for %s; see platforms in [packages]",
			o.Platform, l.Environments[0].Platform)
	case e.IsImage() && !o.Images:
		return "it has no Apptainer to run the code's image; its administrator can add [software.apptainer] to " +
			"the site's policy"
	case o.Glibc < e.Glibc:
		return fmt.Sprintf("the code's packages need glibc %s, but the site has %.10s; see glibc in [packages]",
			e.Glibc, cmp.Or(o.Glibc, "none"))
	default:
		return o.Excess(e.Bytes, e.Files)
	}
}

// Excess returns which limit installed packages exceed, or "".
func (o *Offer) Excess(bytes, files int64) string {
	switch {
	case bytes > o.MaxBytes:
		return fmt.Sprintf("the code's packages need %s, but the site's limit is %s",
			config.Size(bytes).Decimal(), config.Size(o.MaxBytes).Decimal())
	case files > o.MaxFiles:
		return fmt.Sprintf("the code's packages have %d files, but the site's limit is %d; a container image "+
			"counts as only one file",
			files, o.MaxFiles)
	}
	return ""
}
