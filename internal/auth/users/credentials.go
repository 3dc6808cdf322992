package users

import (
	"fmt"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/auth/credentials"
)

// ReadCredentials returns the credentials in a file, which has NAME:SECRET in one line, in any format of an editor.
func ReadCredentials(path string) (credentials.Credentials, error) {
	text, err := readText(path)
	if err != nil {
		return credentials.Credentials{}, err
	}
	c, err := credentials.Parse(text)
	if err != nil || strings.Contains(text, "\n") {
		return c, fmt.Errorf("%s must have one line with NAME:SECRET", path)
	}
	return c, nil
}

// ReadSecret returns the secret in a file, without spaces and line breaks around it.
func ReadSecret(path string) (string, error) {
	text, err := readText(path)
	if err == nil && strings.Contains(text, "\n") {
		err = fmt.Errorf("%s must have the secret on one line, and nothing else", path)
	}
	return text, err
}

func readText(path string) (string, error) {
	content, err := readContent(path)
	if err != nil {
		return "", err
	}
	text, err := decode(content)
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	return strings.TrimSpace(text), nil
}
