#!/bin/sh
# Creates the key stores in this folder with OpenSSL 3 and keytool 17. They are valid for 100 years, and protect nothing.
set -eu
cd "$(dirname "$0")"; rm -f ./*.pem ./*.p12 ./*.jks
EC="ec -pkeyopt ec_paramgen_curve:P-256"
openssl req -x509 -newkey $EC -nodes -keyout ca.key -out ca.pem -subj /CN=ca -days 36500
for kind in rsa ec; do
  [ $kind = rsa ] && new=rsa:2048 || new=$EC
  openssl req -x509 -newkey $new -nodes -keyout $kind.key -out $kind.crt -subj /CN=$kind -days 36500 -CA ca.pem -CAkey ca.key \
    -addext subjectAltName=DNS:localhost,IP:127.0.0.1,IP:::1 -addext basicConstraints=CA:false
  { openssl pkey -in $kind.key -traditional; cat $kind.crt; } > $kind-traditional.pem
  { cat ca.pem $kind.crt; openssl pkcs8 -topk8 -in $kind.key -passout pass:secret; } > $kind-aes.pem
  { openssl pkcs8 -topk8 -v1 PBE-SHA1-3DES -in $kind.key -passout pass:secret; cat $kind.crt; } > $kind-3des.pem
  store() { name=$1; shift; openssl pkcs12 -export -inkey $kind.key -in $kind.crt -certfile ca.pem -name key -out $kind-$name.p12 "$@"; }
  store openssl -passout pass:secret
  store legacy -passout pass:secret -legacy
  convert() { keytool -importkeystore -srckeystore $kind-openssl.p12 -srcstorepass secret -srcalias key -deststorepass secret "$@"; }
  convert -destkeystore $kind-keytool.p12 -deststoretype PKCS12
  convert -destkeystore $kind-keytool.jks -deststoretype JKS -destkeypass secret
done
store umlaut -passout pass:sécret
store empty -passout pass:
convert -destkeystore ec-keypass.jks -deststoretype JKS -destkeypass other-secret
keytool -importcert -noprompt -file ca.pem -keystore trust-keytool.p12 -storetype PKCS12 -storepass secret
keytool -importcert -noprompt -file ca.pem -keystore trust-keytool.jks -storetype JKS -storepass secret
openssl pkcs12 -export -nokeys -in ca.pem -out trust-openssl.p12 -passout pass:secret
# Keys in the other encryptions that Java or OpenSSL write. Scrypt is not supported.
encrypt() { openssl pkcs8 -topk8 -provider default -provider legacy -in ec.key -passout pass:secret "$@"; }
{
  for scheme in SHA1-RC4-128 SHA1-RC4-40 SHA1-2DES SHA1-RC2-128 SHA1-RC2-40 MD5-DES; do echo "# PBE-$scheme"; encrypt -v1 PBE-$scheme; done
  for hash in SHA1 SHA224 SHA384 SHA512 SHA512-224 SHA512-256; do echo "# $hash"; encrypt -v2 aes128 -v2prf hmacWith$hash; done
  for cipher in des des3 aes192; do echo "# $cipher"; encrypt -v2 $cipher; done
} > ec-encryptions.pem
encrypt -scrypt > ec-scrypt.pem
store rc4 -passout pass:secret -legacy -keypbe PBE-SHA1-RC4-128 -certpbe PBE-SHA1-RC4-40
openssl req -x509 -newkey rsa-pss -nodes -keyout - -subj /CN=pss -days 36500 > pss.pem
# Keys that no runtime can use for TLS.
openssl dsaparam -out dsa.key 2048
for new in "ec -pkeyopt ec_paramgen_curve:secp256k1" "ec -pkeyopt ec_paramgen_curve:brainpoolP256r1" dsa:dsa.key; do
  openssl req -x509 -newkey $new -nodes -keyout rare.key -out rare.crt -subj /CN=rare -days 36500
  echo "# PKCS#8"; cat rare.key rare.crt
  echo "# traditional"; openssl pkey -in rare.key -traditional; cat rare.crt
done > unusable.pem
rm ./*.key ./*.crt
