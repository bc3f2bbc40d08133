/** A test double with only the members that the test needs. Their types are still checked. */

type Some<T> = T extends (...args: infer Arguments) => infer Result
  ? (...args: Arguments) => Some<Result>
  : T extends Promise<infer Value>
    ? Promise<Some<Value>>
    : T extends object
      ? T | { [Key in keyof T]?: Some<T[Key]> }
      : T;

export const partial = <T>(members: NoInfer<Some<T>>): T => members as T;
