package uws

import "testing"

func TestPlainPath(t *testing.T) {
	for path, want := range map[string]struct {
		plain    string
		entrance Entrance
	}{
		"/rest/fold/j1":                      {"/rest/fold/j1", Entrance{}},
		"/vo/fold/async":                     {"/rest/fold", Entrance{Service: true}},
		"/vo/fold@1/async/j1/results/a/b%20": {"/rest/fold@1/j1/results/a/b%20", Entrance{Service: true}},
		"/vo/async/sync/j1":                  {"/sync/async/j1", Entrance{Service: true}},
		"/vo/fold/asynchronous":              {"/vo/fold/asynchronous", Entrance{Service: true}},
		"/vo/fold":                           {"/vo/fold", Entrance{Service: true}},
		"/auth/sync/fold":                    {"/sync/fold", Entrance{Login: true}},
		"/auth/vo/fold/capabilities":         {"/vo/fold/capabilities", Entrance{Login: true, Service: true}},
		"/auth/api/v1/jobs":                  {"/auth/api/v1/jobs", Entrance{}},
		"/auth/auth/rest/fold":               {"/auth/auth/rest/fold", Entrance{}},
	} {
		if plain, entrance := PlainPath(path); plain != want.plain || entrance != want.entrance {
			t.Errorf("%s: got %s and %+v, want %+v", path, plain, entrance, want)
		}
	}
}
