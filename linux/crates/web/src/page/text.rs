//! Text of others in HTML.

use core::fmt::{Display, Formatter, Result, Write};

/// A text that stays text, between tags and in quoted attributes, and has one line.
#[derive(Clone, Copy, Debug)]
pub(super) struct Text<'t>(pub(super) &'t str);

impl Display for Text<'_> {
    fn fmt(&self, formatter: &mut Formatter<'_>) -> Result {
        for letter in self.0.chars() {
            match letter {
                '&' => formatter.write_str("&amp;")?,
                '<' => formatter.write_str("&lt;")?,
                '>' => formatter.write_str("&gt;")?,
                '"' => formatter.write_str("&quot;")?,
                '\'' => formatter.write_str("&#39;")?,
                // These change the direction of what follows.
                '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => formatter.write_char(' ')?,
                letter if letter.is_control() => formatter.write_char(' ')?,
                letter => formatter.write_char(letter)?,
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_letter_ends_a_tag_an_attribute_or_a_line() {
        let said = Text("</p><script>\"a\" & 'b'\r\ndata:\u{202e}x").to_string();
        let expected = "&lt;/p&gt;&lt;script&gt;&quot;a&quot; &amp; &#39;b&#39;  data: x";
        assert_eq!(said, expected);
    }
}
