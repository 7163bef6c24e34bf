#!/usr/bin/env python3
"""Tries `stack` on short programs, as the objdump of GNU or LLVM shows them, and on layouts."""

import importlib.machinery
import importlib.util
import pathlib
import sys
import textwrap
import unittest

sys.dont_write_bytecode = True
PATH = str(pathlib.Path(__file__).parent.parent / "stack")
LOADER = importlib.machinery.SourceFileLoader("stack", PATH)
stack = importlib.util.module_from_spec(importlib.util.spec_from_loader("stack", LOADER))
LOADER.exec_module(stack)


def image(text, has_pointers=False):
    """Returns the image of functions that begin at multiples of 0x100."""
    ends = {start: start + 0x100 for start in range(0, 0x1000, 0x100)}
    return stack.Image(stack.read_functions(textwrap.dedent(text), ends), has_pointers)


class Stack(unittest.TestCase):
    def check(self, text, depth):
        tried = image(text)
        self.assertEqual((tried.depth(0)[0], tried.wrong), (depth, set()))

    def refuse(self, text, reason):
        tried = image(text)
        tried.depth(0)
        self.assertEqual(tried.wrong, {reason})

    def test_every_way_to_take_stack_is_counted(self):
        self.check("""
            00000000 <gnu>:
               0:\tpush\t{r4, r5, r6, r7, lr}
               2:\tstmdb\tsp!, {r8, r9}
               6:\tvpush\t{d8-d9}
               a:\tstr.w\tr0, [sp, #-4]!
               e:\tsub\tsp, #12
              10:\tsub.w\tsp, sp, #1024\t@ 0x400
              14:\tstmia.w\tsp, {r0, r1, r2}
              18:\tb.n\t18 <gnu+0x18>
            """, 20 + 8 + 16 + 4 + 12 + 1024)
        self.check("""
            00000000 <llvm>:
                   0:      \tpush.w\t{r8, r9, r10}
                   4:      \tstrd\tr0, r1, [sp, #-8]!
                   8:      \tsubw\tsp, sp, #0x404
                   c:      \tb\t0xc <llvm+0xc>  @ imm = #-4
            """, 12 + 8 + 0x404)

    def test_a_call_counts_with_what_lies_on_the_stack_before_it(self):
        self.check("""
            00000000 <caller>:
               0:\tcbz\tr0, a <caller+0xa>
               2:\tpush\t{r4, lr}
               4:\tbl\t100 <called>
               8:\tpop\t{r4, pc}
               a:\tb.w\t200 <continued>
            00000100 <called>:
             100:\tsub\tsp, #40
             102:\tadd\tsp, #40
             104:\tbx\tlr
            00000200 <continued>:
             200:\tsub\tsp, #44
             202:\tadd\tsp, #44
             204:\tbx\tlr
            """, 8 + 40)

    def test_what_may_not_be_executed_gives_nothing_back(self):
        self.check("""
            00000000 <hasty>:
               0:\tpush\t{r4, lr}
               2:\tit\teq
               4:\tpopeq\t{r4, pc}
               6:\tpush\t{r0}
               8:\tpop\t{r0, r4, pc}
            """, 12)

    def test_code_behind_a_table_is_followed(self):
        self.check("""
            00000000 <chooser>:
               0:\tpush\t{r4, lr}
               2:\ttbb\t[pc, r0]
               6:\t.short\t0x0201
               8:\tpop\t{r4, pc}
               a:\tpush\t{r0, r1}
               c:\tudf\t#254
            """, 16)
        self.check("""
            00000000 <chooser>:
               0:\tpush\t{r4, lr}
               2:\tmov\tpc, r6
               4:\tb.w\tc <chooser+0xc>
               8:\tb.w\te <chooser+0xe>
               c:\tpop\t{r4, pc}
               e:\tpush\t{r0, r1}
              10:\tudf\t#254
            """, 16)
        # The branches are aligned to four bytes.
        self.check("""
            00000000 <chooser>:
               0:\tpush\t{r4, r5, r6, lr}
               4:\tmov\tpc, r6
               6:\tnop
               8:\tb.w\tc <chooser+0xc>
               c:\tpop\t{r4, r5, r6, pc}
            """, 16)

    def test_the_idioms_of_a_cortex_m0_are_followed(self):
        self.check("""
            00000000 <large>:
               0:\tpush\t{r4, lr}
               2:\tldr\tr6, [pc, #28]\t@ (20 <large+0x20>)
               4:\tadd\tsp, r6
               6:\tmov\tpc, r1
               8:\t.word\t0x0000000d
               c:\tbl\t18 <large+0x18>
              10:\tadd\tpc, r0
              12:\t.short\t0x0201
              14:\tmov\tsp, r6
              16:\tpop\t{r4, pc}
              18:\tpush\t{r0}
              1a:\tbl\t100 <last>
              1e:\tnop
              20:\t.word\t0xfffff000
            00000100 <last>:
             100:\tudf\t#254
            """, 8 + 0x1000 + 4)

    def test_with_a_hal_all_functions_behind_pointers_count(self):
        tried = image("""
            00000000 <one>:
               0:\tpush\t{r4, lr}
               2:\tblx\tr3
               4:\tpop\t{r4, pc}
            00000100 <other>:
             100:\tpush\t{r0}
             102:\tbx\tip
            """, has_pointers=True)
        self.assertEqual((tried.behind({0, 0x100, 0x4444}), tried.wrong), (stack.ROM + 12, set()))

    def test_only_the_cipher_may_panic(self):
        tried = image("""
            00000000 <careless>:
               0:\tb.w\t200 <core::result::unwrap_failed>
            00000100 <lifesign_core::auth::cipher::encrypt>:
             100:\tbl\t200 <core::result::unwrap_failed>
            00000200 <core::result::unwrap_failed>:
             200:\tudf\t#254
            """)
        self.assertEqual(list(stack.panicking(tried.functions)), ["careless"])

    def test_what_has_no_bound_is_refused(self):
        self.refuse("""
            00000000 <looping>:
               0:\tsub\tsp, #508
               2:\tb.n\t0 <looping>
            """, "looping: takes more stack with every round of a loop")
        self.refuse("""
            00000000 <dynamic>:
               0:\tsub.w\tsp, sp, r0
               4:\tbx\tlr
            """, "dynamic: takes an unknown amount of stack: sub sp, sp, r0")
        self.refuse("""
            00000000 <hidden>:
               0:\tblx\tr3
               2:\tbx\tlr
            """, "hidden: calls through a pointer: blx r3")
        self.refuse("""
            00000000 <one>:
               0:\tpush\t{r4, lr}
               2:\tbl\t100 <other>
               6:\tpop\t{r4, pc}
            00000100 <other>:
             100:\tb.w\t0 <one>
            """, "one: calls itself")
        self.refuse("""
            00000000 <endless>:
               0:\tpush\t{r4, lr}
            """, "endless: runs on behind its last instruction")


class Flash(unittest.TestCase):
    PLAIN = {"_flash_start": 0x1000, "_flash_len": 0x400}
    WITH_STORE = PLAIN | {"_store_start": 0x1100, "_store_end": 0x1200}

    def errors(self, symbols, *segments):
        return list(stack.flash_errors(segments, symbols))

    def test_a_quarter_must_be_free(self):
        for symbols in self.PLAIN, self.WITH_STORE:
            self.assertEqual(self.errors(symbols, (0x1000, 0x1100), (0x1200, 0x1300)), [])
            self.assertEqual(self.errors(symbols, (0x1000, 0x1010), (0x1200, 0x1301)),
                             ["only 255 B of flash are free, less than a quarter"])

    def test_the_settings_must_be_left_out(self):
        for start, end in (0x1000, 0x1101), (0x11ff, 0x1210), (0x1000, 0x1210), (0x1110, 0x1120):
            self.assertEqual(self.errors(self.WITH_STORE, (start, end)),
                             [f"{start:#x} to {end:#x} would overwrite the settings"])


if __name__ == "__main__":
    unittest.main()
