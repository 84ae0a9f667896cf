package service

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v2"
)

// configured returns the flags that mean the same as a configuration file of etcd.
func configured(node FileSystem, name string) (flags []string, err error) {
	text, err := node.ReadFile(node.Path(name))
	if err != nil {
		return nil, fmt.Errorf("configuration of etcd: %w", err)
	}
	var config map[any]any
	if err := yaml.Unmarshal(text, &config); err != nil { // version 2, like etcd: in version 3, fewer words are booleans
		return nil, fmt.Errorf("configuration of etcd: %s: %w", name, err)
	}
	return flagsOf("--", config), nil
}

// flagsOf returns the settings in a section as flags. The flags of client-transport-security are named like the
// settings, and those of peer-transport-security begin with "peer-". Like etcd, it ignores the case of names, and
// settings without a value.
func flagsOf(prefix string, section map[any]any) (flags []string) {
	settings := map[string]any{}
	for key, value := range section {
		settings[fmt.Sprint(key)] = value
	}

	for _, key := range slices.Sorted(maps.Keys(settings)) { // of several, the last one in this order counts
		value := settings[key]
		name := strings.ToLower(key)
		if inner, is := value.(map[any]any); is {
			flags = append(flags, flagsOf("--"+strings.TrimPrefix(strings.TrimSuffix(name, "transport-security"), "client-"), inner)...)
		} else if text := textOf(value); value != nil && (text != "" || name == "name" || name == "auth-token") { // for other settings, an empty text means the default
			flags = append(flags, prefix+name+"="+text)
		}
	}
	return flags
}

// textOf converts a value like etcd, for which 007 is the name "7".
func textOf(value any) string {
	switch value := value.(type) {
	case float64:
		return strconv.FormatFloat(value, 'g', -1, 64)
	case []any:
		var items []string
		for _, item := range value {
			items = append(items, textOf(item))
		}
		return strings.Join(items, ",")
	}
	return fmt.Sprint(value)
}
