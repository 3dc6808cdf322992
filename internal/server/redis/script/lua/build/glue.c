/* This file has what Go cannot do with the API of Lua, because it needs a function pointer or a struct of C. */

#include <string.h>

#include "lauxlib.h"
#include "lualib.h"

#include "ldo.h"
#include "lfunc.h"
#include "lstate.h"
#include "lundump.h"

#define EXPORT(name) __attribute__((export_name(#name))) name

HOST("call") int host_call(int function);
HOST("out_of_steps") void host_out_of_steps(void);

int luaopen_cjson(lua_State *L);

lua_State *EXPORT(open_state)(void) {
  lua_State *L = luaL_newstate();
  lua_CFunction libraries[] = {luaopen_base, luaopen_table, luaopen_string, luaopen_math, luaopen_cjson};
  for (size_t i = 0; i < sizeof libraries / sizeof *libraries; i++) {
    lua_pushcfunction(L, libraries[i]);
    lua_call(L, 0, 0);
  }
  return L;
}

void EXPORT(call_protected)(lua_State *L, Pfunc f, void *ud) { f(L, ud); }

static int call_host(lua_State *L) { return host_call(lua_tointeger(L, lua_upvalueindex(1))); }

void EXPORT(push_function)(lua_State *L, int function) {
  lua_pushinteger(L, function);
  lua_pushcclosure(L, call_host, 1);
}

static void out_of_steps(lua_State *L, lua_Debug *ar) { host_out_of_steps(); }

void EXPORT(limit_steps)(lua_State *L, int steps) { lua_sethook(L, out_of_steps, LUA_MASKCOUNT, steps); }

static int append(lua_State *L, const void *data, size_t size, void *buffer) {
  luaL_addlstring(buffer, data, size);
  return 0;
}

/* compile pushes the bytecode of a source and returns 1, or pushes an error and returns 0. */
int EXPORT(compile)(lua_State *L, const char *source, size_t size, const char *name) {
  lua_gc(L, LUA_GCSTOP, 0); /* the parser does not protect the name from the collector */
  int status = luaL_loadbuffer(L, source, size, name);
  lua_gc(L, LUA_GCRESTART, 0);
  if (status != 0) return 0;
  luaL_Buffer b;
  luaL_buffinit(L, &b);
  lua_dump(L, append, &b);
  luaL_pushresult(&b);
  return 1;
}

/* push_compiled pushes the function with some bytecode. lua_load takes only sources in this version of Lua. */
void EXPORT(push_compiled)(lua_State *L, const char *code, size_t size) {
  ZIO z = {.n = size, .p = code, .L = L};
  Mbuffer buffer;
  luaZ_initbuffer(L, &buffer);
  Proto *p = luaU_undump(L, &z, &buffer, "");
  luaZ_freebuffer(L, &buffer);
  Closure *closure = luaF_newLclosure(L, 0, hvalue(gt(L)));
  closure->l.p = p;
  setclvalue(L, L->top, closure);
  incr_top(L);
}

/* push_place is for handlers of errors. It pushes where the error was raised or, if that is no function of Lua, where it was called. */
void EXPORT(push_place)(lua_State *L) {
  lua_Debug ar;
  for (int level = 1; level <= 2 && lua_getstack(L, level, &ar); level++) {
    lua_getinfo(L, "Sl", &ar);
    if (level == 2 || strcmp(ar.what, "C") != 0) {
      lua_pushfstring(L, "%s:%d", ar.source, ar.currentline);
      return;
    }
  }
  lua_pushnil(L);
}

/* These replace the loops of the C library by single instructions. */
void *memcpy(void *to, const void *from, size_t n) { return __builtin_memcpy(to, from, n); }
void *memmove(void *to, const void *from, size_t n) { return __builtin_memmove(to, from, n); }
void *memset(void *to, int c, size_t n) { return __builtin_memset(to, c, n); }

/* The C library refers to the standard error in code that never runs. Without these, the module would import functions for files. */
size_t __stdio_write(FILE *f, const unsigned char *data, size_t n) { __builtin_trap(); }
long long __stdio_seek(FILE *f, long long offset, int whence) { __builtin_trap(); }
int __stdio_close(FILE *f) { __builtin_trap(); }
