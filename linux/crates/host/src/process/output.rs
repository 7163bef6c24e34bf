//! What programs print, as plain text.

use lifesign_os::text::is_steering;

/// Returns `output` without the escape sequences of ECMA-48, such as colours, and without control
/// characters other than tab and line feed. A carriage return ends a line.
pub fn plain(output: &str) -> String {
    let (mut text, mut rest) = (String::new(), output.chars().peekable());
    while let Some(character) = rest.next() {
        match character {
            ESCAPE if rest.next_if_eq(&'[').is_some() => {
                while rest.next_if(|it| matches!(it, ' '..='?')).is_some() {}
                rest.next_if(|it| matches!(it, '@'..='~'));
            }
            // Titles and links. One that is not closed ends with its line.
            ESCAPE if rest.next_if_eq(&']').is_some() => {
                while rest.next_if(|it| !it.is_control()).is_some() {}
            }
            ESCAPE => {
                while rest.next_if(|it| matches!(it, ' '..='/')).is_some() {}
                rest.next_if(|it| matches!(it, '0'..='~'));
            }
            '\r' if matches!(rest.peek(), Some('\r' | '\n')) => {}
            '\r' | '\n' => text.push('\n'),
            _ if character != '\t' && is_steering(character) => {}
            _ => text.push(character),
        }
    }
    text
}

const ESCAPE: char = '\x1b';

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_words_stay() {
        for (output, expected) in [
            ("\x1b[1;31mdown\x1b[0m\x1b[2K\n", "down\n"),
            ("[ \x1b(B\x1b[mOK ]\r\n", "[ OK ]\n"),
            ("\x1b]0;title\x07see \x1b]8;;http://a\x1b\\here\x1b]8;;\x1b\\", "see here"),
            ("\x1b]open\nnext", "\nnext"),
            ("10 %\r100 %", "10 %\n100 %"),
            ("a\u{9b}\u{202e}\0\x08b\tä\x1b", "ab\tä"),
        ] {
            assert_eq!(plain(output), expected);
        }
    }
}
