package main

// settingAliases has the former name of a setting. It works as a key and as a variable, because files that users
// have stored may have it, and a node that overlooked it would serve its API without TLS.
var settingAliases = map[string]string{"tls-cert": "api-cert", "tls-key": "api-key", "hosts": "api-hosts"}

// settingNamed returns the setting for which a key of the configuration file stands.
func settingNamed(key string) string {
	for name, alias := range settingAliases {
		if key == alias {
			return name
		}
	}
	return key
}
