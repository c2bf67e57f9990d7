package study

import (
	"strings"
	"testing"
)

func TestTitleWithoutKeys(t *testing.T) {
	for _, marked := range []string{ // what must go is between « and »
		`s 'https://a.invalid/tap?Q=name='\''M31'\''&token=«K»' next`,
		`https://a.invalid/NGC 1300.fits?token=«K»&b=1;sig=«K'K»#access_token=«K»`,
		`'{u}?token=«K'\''K»' 'm31.fits?a=b?key=«K…»`,
		`postgresql://«u:K@»h/db ftps://«u:K/K@»h 'https://«u:K K'\''K@»h' https://«K@»h`,
		`davs://h/f?authz=«K» root://h:1094//f?authz=«Bearer K»`,
		`s '«postgresql://u:K'\''K K»…`,
		`docker://debian:12@sha256:ab ssh://git@h/r http://h:80/a@b http://h:80 a@b`,
		`python -c 'a=1;key=2'`,
	} {
		var text, want string
		for part := range strings.SplitSeq(marked, "»") {
			public, key, _ := strings.Cut(part, "«")
			text += public + key
			want += public
		}
		if got := TitleWithoutKeys(text); got != want || HasKeys(got) {
			t.Errorf("%s: got %s, want %s and no key left", text, got, want)
		}
	}
}
