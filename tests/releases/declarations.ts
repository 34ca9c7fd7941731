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
type Fits<O, N> = [Passed<Arguments<O>>, Options<O>, Result<N>] extends [[...Arguments<N>], Options<N>, Result<O>] ? true : false;

export type Changed<O, N> = { [K in keyof O & string]: K extends keyof N ? (Fits<O[K], N[K]> extends true ? never : K) : K }[keyof O & string];
export type None<T extends never> = T;
export type Values = None<Changed<typeof Old, typeof New>>;
