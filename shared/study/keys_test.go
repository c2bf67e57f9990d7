package study

import (
	"strings"
	"testing"

	"consort/shared/definition"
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
		`sh -c 'echo http://h/a\?token\=«K»\&b\=1' http://h/a?token=«a\K»`,
		`http://«u:12#K@»h/ next`,
		`curl «u:K@»h/a '«u:K@»127.0.0.1:80/a'`,
		`http://h/?u=http%3A%2F%2Fh%2Fa%3Ftoken%3D«K»&b=1 http://h/?a=1\u0026token=«K»`,
		`rsync me@h:a/b h:run@2020/a debian:12@sha256:ab mailto:me@h http://h/?q=a%26b%3D1`,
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

func TestRowWithoutKeys(t *testing.T) {
	for name, want := range map[string]string{
		"m.fits_password_1=K~0123abcd": "hidden-1",
		"m_1.fits_key=K~0123abcd":      "hidden-1",
		"m.fits_band_1=r~0123abcd":     "m.fits_band_1=r~0123abcd",
	} {
		if got := RowWithoutKeys(name, 0); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}

func TestKeyColumnsOfRow(t *testing.T) {
	for _, c := range []struct{ argument, a, b, want string }{
		{"http://h/?{param.a}&n={param.b}", "token=K", "1", "a"},
		{"ftp://{param.a}/{param.b}", "u:K@h", "f", "a"},
		{"{param.a}{param.b}", "http://h/?token=", "K", "b"},
		{`echo "http://h/?token="{param.a}`, "-K", "", "a"},
		{"http://{param.a}/?{param.b}", "h:80", "band=r", ""},
		{"{param.a}", "http://h/?token=K", "", ""}, // WithoutKeys is enough
	} {
		d := &definition.Definition{Script: &definition.Script{}, Parameters: []definition.Parameter{{Name: "a"}, {Name: "b"}}}
		d.Run.Command = []definition.Element{{List: []string{c.argument}}}
		values := map[string]string{"a": c.a, "b": c.b}

		got := KeyColumnsOfRow(d, func(name string) string { return values[name] })
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s with %v: got %q, want %q", c.argument, values, got, c.want)
		}
	}
}
