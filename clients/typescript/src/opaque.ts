/** The base of the classes that only lead to data. */
export class Opaque {
  /** Throws, because JSON would have the client's internals in place of the data. */
  toJSON(): never {
    throw new TypeError(`a ${this.constructor.name} is a handle, and has no data; encode its key, or what you have read with it`);
  }
}
