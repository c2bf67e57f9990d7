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
		`g.sh https://h/?id=1 'ev.fits[pi>30&&sig=={n}]' 'mag<20&pass==1'`,
		`sh -c 'cd a&&key=2 b' 'a\u0026\u0026key=2'`,
		`awk '{a=$1>0?1:0;key=$2}'`,
		`npm:pkg@latest/x npm:pkg@{v}/x gh:pkg@v1.2/x`,
		`https://h/?a=1&&token=«K»&sig=«=K»`,
		`ftp://anonymous@h/a ftp://«anonymous:K@»h/a`,
		`postgresql://«u:$K#x@»h/db https://«u:1$K#x@»h/a https://«u:$K?x@»h/a`,
		`http://h:$PORT/a@b http://h:{port}?to=a@b`,
		`https://h/?url=https%3A%2F%2F«u%3AK%40»h%2Fa&b=https%3A//«u%3AK%40»h/a`,
		`https://h/?url=https%3A%2F%2Fh%3A80%2Fa%40b`,
		`{"u":"https:\/\/«u:K@»h\/a","v":"http:\/\/h:80\/a@b"}`,
		`jdbc:sqlserver://h;password=«{a;K}»;b=1 jdbc:sqlserver://h:1433;password=«{a@}};K}»`,
		`jdbc:oracle:thin:«u/K@»//h:1521/x jdbc:oracle:thin:@//h:1521/x`,
		`s «jdbc:oracle:thin:u/K»…`,
		`s «https:\/\/u:K»…`,
		`s https://h/?url=«https%3A%2F%2Fu%3AK»…`,
		`s jdbc:«sqlserver://h;password={a;K»…`,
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

func TestPasswords(t *testing.T) {
	for text, want := range map[string]string{
		"https://u:K:/K@h":                  "K:/K",
		"https%3A%2F%2Fu%3AK%40h":           "K",
		"jdbc:oracle:thin:u/K@//h/x":        "K",
		"jdbc:sqlserver://h;password={a;K}": "a;K",
	} {
		if got, _ := Keys(text); strings.Join(got, " ") != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

func TestRowWithoutKeys(t *testing.T) {
	for name, want := range map[string]string{
		"m.fits_password_1=K~0123abcd": "hidden-1",
		"postgresql___u_K_h~0123abcd":  "hidden-1",
		"root___h__f_authz=K~0123abcd": "hidden-1",
		"ivo___h_a_m31~0123abcd":       "ivo___h_a_m31~0123abcd",
		"mag___20~0123abcd":            "mag___20~0123abcd",
		"mag_20_pass==1~0123abcd":      "mag_20_pass==1~0123abcd",
		"mag_20_sig_=3~0123abcd":       "mag_20_sig_=3~0123abcd",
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
		{"ev.fits[pi>30&&sig=={param.a}]", "1", "", ""},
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
