package main

import "cmp"

// formerNames maps the former name of a setting to its present one. It works as a key, because files that users have
// stored may have it. As a variable it is refused, so that no node overlooks it and serves its API without TLS.
var formerNames = map[string]string{"api-cert": "tls-cert", "api-key": "tls-key", "api-hosts": "hosts"}

// settingNamed returns the setting for which a key of the configuration file stands.
func settingNamed(key string) string { return cmp.Or(formerNames[key], key) }
