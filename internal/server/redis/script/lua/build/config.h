
/* The script generate appends this file to luaconf.h. */
#ifndef config_h
#define config_h

#include <stdio.h>
#include <stdlib.h>

/* host.go has the functions with this mark. */
#define HOST(name) __attribute__((import_module("env"), import_name(name)))

/* WebAssembly has no longjmp, so an error of Lua is a panic of Go. LUAI_TRY has one use, where f and ud are in scope. */
HOST("try") void host_try(void *L, void *f, void *ud);
HOST("throw") _Noreturn void host_throw(void);
#undef LUAI_TRY
#undef LUAI_THROW
#undef luai_jmpbuf
#define LUAI_TRY(L, c, a) host_try(L, f, ud)
#define LUAI_THROW(L, c) host_throw()
#define luai_jmpbuf int

/* Integers have 64 bits, as in Redis on x86-64. Conversions to signed types give the same results as there, also out of range. */
#undef LUA_INTEGER
#undef LUA_INTFRMLEN
#undef LUA_INTFRM_T
#define LUA_INTEGER long long
#define LUA_INTFRMLEN "ll"
#define LUA_INTFRM_T long long
static inline unsigned long long to_unsigned(double d) {
  return d >= 0x1p63 ? (long long)(d - 0x1p63) ^ 1ULL << 63 : (long long)d;
}

/* The stack of C must have space for 200 nested buffers. */
#undef LUAL_BUFFERSIZE
#define LUAL_BUFFERSIZE 512

/* There are no files and no process. */
#define fprintf(...) ((void)0)
#define vfprintf(...) ((void)0)
#define fflush(file) ((void)0)
#define exit(code) __builtin_trap()

#endif
