/**
 * Classes for `instanceof` that also accept values from another realm. jest runs tests in a realm of their own, where the errors of Node.js
 * are no instances of `Error`. In the npm package, these replace the built-in classes on the right side of every `instanceof`.
 */
const tagOf = (value: unknown): string => Object.prototype.toString.call(value);

function anyRealm(own: abstract new (...args: never[]) => unknown, isForeign: (value: object) => boolean) {
  return {
    [Symbol.hasInstance]: (value: unknown) => value instanceof own || (typeof value === "object" && value !== null && isForeign(value)),
  };
}

const tagged = (tag: string) => (value: object) => tagOf(value) === tag;
const isError = (value: object): value is Error => tagOf(value) === "[object Error]" || tagOf(value) === "[object DOMException]";
const errorNamed = (name: string) => (value: object) => isError(value) && value.name === name;

export const ANY_REALM = {
  ArrayBuffer: anyRealm(ArrayBuffer, tagged("[object ArrayBuffer]")),
  // Fake timers replace the class `Date` too.
  Date: anyRealm(Date, tagged("[object Date]")),
  Error: anyRealm(Error, isError),
  Map: anyRealm(Map, tagged("[object Map]")),
  Promise: anyRealm(Promise, tagged("[object Promise]")),
  RangeError: anyRealm(RangeError, errorNamed("RangeError")),
  RegExp: anyRealm(RegExp, tagged("[object RegExp]")),
  Set: anyRealm(Set, tagged("[object Set]")),
  SyntaxError: anyRealm(SyntaxError, errorNamed("SyntaxError")),
  TypeError: anyRealm(TypeError, errorNamed("TypeError")),
  Uint8Array: anyRealm(Uint8Array, tagged("[object Uint8Array]")),
};
