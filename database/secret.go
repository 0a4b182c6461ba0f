package database

import (
	"crypto/aes"
	"crypto/cipher"
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/internal/base/lazyregexp"
)

func (d *database) cipher() (cipher.AEAD, error) {
	block, err := aes.NewCipher(d.server.o.SecretKey)
	if err != nil {
		return nil, Errorf("55000", "the SQL server has no key to encrypt secrets with").WithHint("put the secret into the agents' secrets_dir instead")
	}
	return cipher.NewGCMWithRandomNonce(block)
}

// seal encrypts the value of a secret.
func (d *database) seal(value string) ([]byte, error) {
	c, err := d.cipher()
	if err != nil {
		return nil, err
	}
	return c.Seal(nil, nil, []byte(value), nil), nil
}

func (d *database) unseal(secret *metadata.Object) (string, error) {
	c, err := d.cipher()
	if err != nil {
		return "", err
	}
	value, err := c.Open(nil, nil, secret.Sealed, nil)
	if err != nil {
		return "", fmt.Errorf("the secret %s was encrypted with another key; restore that key, or run CREATE OR REPLACE SECRET", secret.Name)
	}
	return string(value), nil
}

var secretReference = lazyregexp.New(`\$\{([A-Za-z_][A-Za-z0-9_]*)\}`)

// secretsIn returns the secrets of a catalog that some options refer to.
func secretsIn(c *metadata.Catalog, options []metadata.Option) (ids []metadata.ID) {
	for _, o := range options {
		for _, match := range secretReference.FindAllStringSubmatch(o.Value, -1) {
			for _, name := range []string{match[1], strings.ToLower(match[1])} {
				if secret := c.Named(metadata.Secret, name); secret != nil && !slices.Contains(ids, secret.ID) {
					ids = append(ids, secret.ID)
				}
			}
		}
	}
	return ids
}
