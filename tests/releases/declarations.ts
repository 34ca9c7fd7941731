// Compiles only if what was written against the declarations in `old/` fits those in `new/`.
// test_declarations.py adds a line for each export, whose error names the members that have changed.

import type * as New from './new/index.js';
import type * as Old from './old/index.js';

type Arguments<F> = F extends (...given: infer A) => unknown ? A : F extends new (...given: infer A) => unknown ? A : [];
type Result<F> = F extends (...given: never) => infer R ? R : F extends new (...given: never) => unknown ? unknown : F;
/** A program passes the instances of the library that it runs with. */
type Current<T> = T extends Old.Client ? New.Client : T extends Old.Key ? New.Key : T;
type Passed<A> = { [I in keyof A]: Current<A[I]> };
/** Any object is assignable to `{}`, so the names of options are compared, too. */
type Keys<T> = T extends object ? keyof T : never;
type Options<F> = Keys<Arguments<F>[number]>;
/** A damaged comment gives `any`, which is assignable both ways. This is `true` if it has taken the place of a type. */
type Lost<O, N, Depth extends unknown[] = []> = 0 extends 1 & O
  ? never
  : 0 extends 1 & N
    ? true
    : Depth['length'] extends 3
      ? never
      : { [K in Keys<O> & keyof N]: Lost<O[K & keyof O] & {}, N[K] & {}, [...Depth, K]> }[Keys<O> & keyof N];
type Signature<F> = { given: Arguments<F>; result: Awaited<Result<F>> };
type Before<O, N> = [Passed<Arguments<O>>, Options<O>, Result<N>, Lost<Signature<O>, Signature<N>>];
type Fits<O, N> = Before<O, N> extends [[...Arguments<N>], Options<N>, Result<O>, never] ? true : false;

export type Changed<O, N> = { [K in keyof O & string]: K extends keyof N ? (Fits<O[K], N[K]> extends true ? never : K) : K }[keyof O & string];
export type None<T extends never> = T;
export type Values = None<Changed<typeof Old, typeof New>>;
