package api

import (
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"
)

func TestQueryFlagWithoutAValueIsTrue(t *testing.T) {
	types := map[string]reflect.Type{"final": reflect.TypeFor[bool](), "text": reflect.TypeFor[string]()}
	for query, want := range map[string]string{
		"final":             "final=true",
		"final&text=a":      "final=true&text=a",
		"text=a&final&":     "final=true&text=a",
		"fin%61l":           "final=true",
		"final&final=yes":   "final=true",
		"final=no":          "final=false",
		"final=":            "final=", // as a script sends it whose variable is not set
		"final=&text=final": "final=&text=final",
		"text":              "text=",
		"final&final=false": "query.final: want one value, got 2",
	} {
		r := httptest.NewRequest(http.MethodGet, "/?"+query, nil)
		err := cleanQuery(r, types)
		got := r.URL.RawQuery
		if err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%s: want %s, got %s", query, want, got)
		}
	}
}

func TestRouteObeysAFlagWithoutAValue(t *testing.T) {
	text := strings.Repeat("a", 3000)
	url, _ := serve(t, nodeWithData(t, text))
	for query, isWhole := range map[string]bool{"whole_texts": true, "whole_texts&limit=5": true, "limit=5": false} {
		if _, body := call(t, "GET", url+"/v1/records?"+query); strings.Contains(string(body), text) != isWhole {
			t.Errorf("%s: got %.200s", query, body)
		}
	}
}
