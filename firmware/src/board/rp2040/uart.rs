//! The two UARTs: 115200 baud, 8 bits, no parity, one stop bit.

use rp2040_hal::fugit::HertzU32;
use rp2040_hal::gpio::bank0::{Gpio0, Gpio1, Gpio4, Gpio5};
use rp2040_hal::gpio::{FunctionUart, Pin, PullNone, PullUp};
use rp2040_hal::pac::{RESETS, UART0, UART1};
use rp2040_hal::uart::{
    DataBits, Enabled, ReadErrorType, StopBits, UartConfig, UartDevice, UartPeripheral,
    ValidUartPinout,
};

use super::Driver;

/// The receiver is pulled up, so that an open line is silence.
type Pins<Tx, Rx> = (Pin<Tx, FunctionUart, PullNone>, Pin<Rx, FunctionUart, PullUp>);

pub(super) static FIRST: Driver<UartPeripheral<Enabled, UART0, Pins<Gpio0, Gpio1>>> = Driver::new();
pub(super) static SECOND: Driver<UartPeripheral<Enabled, UART1, Pins<Gpio4, Gpio5>>> =
    Driver::new();

const BAUD: HertzU32 = HertzU32::Hz(115_200);

impl<D: UartDevice, P: ValidUartPinout<D>> Driver<UartPeripheral<Enabled, D, P>> {
    pub(super) fn start(&self, device: D, pins: P, clock: HertzU32, resets: &mut RESETS) {
        let config = UartConfig::new(BAUD, DataBits::Eight, None, StopBits::One);
        if let Ok(mut uart) = UartPeripheral::new(device, pins, resets).enable(config, clock) {
            uart.enable_rx_interrupt();
            self.set(uart);
        }
    }

    /// Empties one FIFO and fills the other. Returns whether a byte was lost.
    pub(super) fn exchange(
        &self,
        mut receive: impl FnMut(u8),
        mut send: impl FnMut() -> Option<u8>,
    ) -> bool {
        let mut is_lost = false;
        self.with(|uart| {
            let mut byte = [0];
            while uart.uart_is_readable() {
                match uart.read_raw(&mut byte) {
                    Ok(_) => receive(byte[0]),
                    Err(nb::Error::Other(error)) => {
                        is_lost |= matches!(error.err_type, ReadErrorType::Overrun);
                    }
                    Err(nb::Error::WouldBlock) => {}
                }
            }
            while uart.uart_is_writable() {
                let Some(byte) = send() else { return uart.disable_tx_interrupt() };
                let _room = uart.write_raw(&[byte]);
            }
            // The FIFO is full, so it will pass the level at which it interrupts.
            uart.enable_tx_interrupt();
        });
        is_lost
    }
}
