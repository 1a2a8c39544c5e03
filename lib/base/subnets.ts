/** The hosts of ACLs: IP addresses, and subnets in CIDR notation. Source: KIP-1274. */

const IPV4 = /^(?:(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)(?:\.(?!$)|$)){4}$/;
/** The start of the IPv6 form of an IPv4 address, ::ffff:0:0/96. */
const MAPPED_BITS = "0".repeat(80) + "1".repeat(16);

/** All spellings of an address or subnet give equal values. An address is a subnet with one member. */
export interface Subnet {
  readonly family: 4 | 6;
  /** The leading bits that all members share, as the characters 0 and 1. */
  readonly bits: string;
}

/** Returns null if the text is neither an address nor a subnet. Like Kafka, ignores the bits after the prefix length. */
export function parseSubnet(text: string): Subnet | null {
  const [, address = "", length] = /^([\da-f:.]{2,45})(?:\/(\d{1,3}))?$/i.exec(text) ?? [];
  const all = IPV4.test(address) ? bitsOf(address.split("."), 10, 8) : ipv6Bits(address);
  if (all === null || Number(length) > all.length) return null;
  const bits = all.slice(0, Number(length ?? all.length));
  return bits.startsWith(MAPPED_BITS) ? { family: 4, bits: bits.slice(MAPPED_BITS.length) } : { family: all.length === 32 ? 4 : 6, bits };
}

/** Returns whether a client's address is in a subnet. An IPv6 subnet has no IPv4 members. Ignores the zone of an address, such as `%eth0`. */
export function isInSubnet(address: string, subnet: string): boolean {
  const [inner, outer] = [parseSubnet(address.replace(/%.*/, "")), parseSubnet(subnet)];
  return inner !== null && inner.family === outer?.family && inner.bits.startsWith(outer.bits);
}

function ipv6Bits(address: string): string | null {
  // The parser of URLs validates the address, and converts a dotted end to hexadecimal groups.
  const short = URL.parse(`http://[${address}]`)?.hostname.slice(1, -1);
  if (short === undefined) return null;
  const [head = "", tail = ""] = short.split("::").map((part) => part === "" ? "" : bitsOf(part.split(":"), 16, 16));
  return head + tail.padStart(128 - head.length, "0");
}

const bitsOf = (numbers: readonly string[], radix: number, width: number): string =>
  numbers.map((text) => parseInt(text, radix).toString(2).padStart(width, "0")).join("");
