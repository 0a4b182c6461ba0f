package schemaregistry

import "strings"

// normaliseAvro removes the differences between spellings of a decoded schema. Clients print a schema in their own way: Java
// omits inherited namespaces, and Python expands primitive types. The Parsing Canonical Form of the specification would also
// remove defaults and logical types, which must distinguish versions.
func normaliseAvro(node any, namespace string) any {
	switch n := node.(type) {
	case string:
		return avroFullName(n, namespace)
	case []any:
		for i := range n {
			n[i] = normaliseAvro(n[i], namespace)
		}
	case map[string]any:
		switch n["type"] {
		case "record", "error", "enum", "fixed":
			normaliseNamed(n, namespace)
		case "array":
			n["items"] = normaliseAvro(n["items"], namespace)
		case "map":
			n["values"] = normaliseAvro(n["values"], namespace)
		default:
			n["type"] = normaliseAvro(n["type"], namespace)
			if len(n) == 1 {
				return n["type"]
			}
		}
	}
	return node
}

func normaliseNamed(n map[string]any, namespace string) {
	if own, ok := n["namespace"].(string); ok {
		namespace = own
	}
	name, _ := n["name"].(string)
	name = avroFullName(name, namespace)
	n["name"], namespace = name, name[:max(strings.LastIndexByte(name, '.'), 0)]
	delete(n, "namespace")
	if aliases, ok := n["aliases"]; ok {
		normaliseAvro(aliases, namespace)
	}
	fields, _ := n["fields"].([]any)
	for _, field := range fields {
		if f, ok := field.(map[string]any); ok {
			f["type"] = normaliseAvro(f["type"], namespace)
			if f["order"] == "ascending" {
				delete(f, "order")
			}
		}
	}
}

// avroFullName returns a name with a dot, which is its first character if it has no namespace. Primitive types have none.
func avroFullName(name, namespace string) string {
	switch name {
	case "null", "boolean", "int", "long", "float", "double", "bytes", "string":
		return name
	}
	if strings.Contains(name, ".") {
		return name
	}
	return namespace + "." + name
}
